import Foundation
import MillraceRocksDB
import MillraceStreams
import Testing

/// `StateCopy.load`. With the fixture's memory, more than 256 KiB bypass the memtable, and a file
/// holds 32 MiB.
struct RocksDBLoadTests {
    private struct Interrupted: Error {}

    private let fixture: StateFixture
    private let filler = String(repeating: "v", count: 1000)

    init() throws { fixture = try StateFixture() }

    private func key(_ number: Int) -> String { "k\(1_000_000 + number)" }

    /// Sets `count` keys to `filler`, and calls `last` before the load ends.
    private func load(
        _ count: Int, into copy: any StateCopy, offset: Int64, last: () throws -> Void = {}
    ) throws {
        try copy.load(offset: offset) { add in
            try withBytes("a") { try add($0, nil) }
            try withBytes("b") { try add($0, Bytes(start: nil, count: 0)) }
            try withBytes(filler) { value in
                for number in 0..<count { try withBytes(key(number)) { try add($0, value) } }
            }
            try last()
        }
    }

    /// Copies lane 0's files to lane 1, as a killed process would leave them.
    private func crash() throws {
        for suffix in ["", ".lock"] {
            try FileManager.default.copyItem(
                at: fixture.url("lane-0.0\(suffix)"), to: fixture.url("lane-1.0\(suffix)"))
        }
    }

    @Test(arguments: [0, 10, 1000, 40_000])
    func aLoadReplacesOlderEntriesAndLaterWritesReplaceIt(count: Int) throws {
        var copy = try fixture.open()
        try copy.write(["a": "1", "b": "1", "c": "1", "z": "1"], offset: 5)
        #expect(try copy.entries().count == 4)
        try load(count, into: copy, offset: 9)
        #expect(try copy.entries(to: "k") == ["b=", "c=1"] && copy.offset == 9)
        #expect(fixture.storage.offsets(in: fixture.location()) == [0: 9])
        try copy.write(["b": "2"], offset: 11)
        copy.close()
        copy = try fixture.open()
        #expect(try copy.entries(to: "k") == ["b=2", "c=1"] && copy.offset == 11)
        #expect(try copy.entries(from: "k") == (0..<count).map { "\(key($0))=\(filler)" } + ["z=1"])
        #expect(try fixture.files("load").isEmpty && fixture.rebuilds.isEmpty)
    }

    @Test func aLargeLoadSurvivesACrashWithTheWritesBeforeIt() throws {
        let running = try fixture.open()
        try running.write(["a": "1", "z": "1"], offset: 5)
        try load(1000, into: running, offset: 9)
        try crash()
        let restarted = try fixture.open(lane: 1)
        #expect(try restarted.offset == 9 && restarted.entries() == running.entries())
        #expect(try restarted.value(of: "z") == "1" && restarted.value(of: key(999)) == filler)
    }

    @Test func aCrashDuringALoadLeavesTheOldOffsetAndNoFiles() throws {
        let running = try fixture.open()
        try running.write(["a": "1"], offset: 5)
        try load(40_000, into: running, offset: 9, last: crash)
        let leftovers = fixture.url("lane-1.0/load").path
        #expect(try FileManager.default.contentsOfDirectory(atPath: leftovers).count == 2)
        let restarted = try fixture.open(lane: 1)
        #expect(try restarted.entries() == ["a=1"] && restarted.offset == 5)
        #expect(!FileManager.default.fileExists(atPath: leftovers) && fixture.rebuilds.isEmpty)
    }

    @Test(arguments: [10, 1000])
    func aLoadWhoseSourceFailsChangesNothing(count: Int) throws {
        let copy = try fixture.open()
        try copy.write(["a": "1"], offset: 5)
        #expect(throws: Interrupted.self) {
            try load(count, into: copy, offset: 9) { throw Interrupted() }
        }
        try copy.commit(offset: 6)
        #expect(try copy.entries() == ["a=1"] && fixture.files("load").isEmpty)
    }

    @Test func theBaseLevelGrowsForLoadsAndShrinksForWrites() throws {
        func baseLevelBytes() throws -> Int? {
            let newest = try #require(try fixture.files("OPTIONS").max { $0.path < $1.path })
            return try String(contentsOf: newest, encoding: .utf8)
                .firstMatch(of: /max_bytes_for_level_base=(\d+)/).flatMap { Int($0.1) }
        }
        let copy = try fixture.open()
        let noise = (0..<2000).map { _ in UInt64.random(in: 0 ... .max) }
        try copy.load(offset: 1) { add in
            try noise.withUnsafeBytes { value in
                for number in 0..<1000 {
                    try withBytes(key(number)) { try add($0, value.bindMemory(to: UInt8.self)) }
                }
            }
        }
        #expect(try baseLevelBytes() == 4 * copy.diskBytes)
        try copy.write(["a": String(repeating: "v", count: 1 << 20)], offset: 2)
        #expect(try baseLevelBytes() == 16 << 20)
    }

    @Test func diskBytesIsTheSizeOfTheTableFiles() throws {
        let copy = try fixture.open()
        #expect(copy.diskBytes == 0)
        try load(1000, into: copy, offset: 9)
        let sizes = try fixture.files(".sst").map { try Data(contentsOf: $0).count }
        #expect(copy.diskBytes > 0 && copy.diskBytes == sizes.reduce(0, +))
    }
}
