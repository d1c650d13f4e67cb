import Foundation
import MillraceBase
import MillraceProtocol
import TestSupport
import Testing

/// Frames of a fuzzer against one port: each is answered or its connection closed, memory stays
/// bounded, the processes live and the port serves.
struct FrameAttack {
    /// What resident memory may grow by.
    private static let growthMax = 512 << 20

    let port: UInt16
    /// Who must live on; the memory of the first is looked at.
    let processes: [Int32]

    func run(
        _ fuzzer: FrameFuzzer, seed: UInt64, while goesOn: (Int, Duration) -> Bool
    ) throws {
        var fuzzer = fuzzer
        let before = try residentBytes()
        var waiting: [TestConnection] = []
        var sent = 0
        let start = ContinuousClock.now
        while goesOn(sent, .now - start) {
            let (kind, bytes) = fuzzer.next()
            let connection = try TestConnection(port: port)
            connection.send(bytes)
            sent += 1
            if kind == .sizeBomb {
                // What is promised never comes: these stay open beside the others.
                waiting.append(connection)
                if waiting.count > 64 { waiting.removeFirst().close() }
                continue
            }
            connection.finish()
            let settled = connection.drain(seconds: 20)
            connection.close()
            try #require(settled, "frame \(sent) (\(kind)) of seed \(seed): neither answer nor end")
            if sent % 250 == 0 { try check(before, sent) }
        }
        for connection in waiting { connection.close() }
        try check(before, sent)
        let growth = try residentBytes() - before
        print("\(sent) frames of seed \(seed): resident memory grew by \(growth >> 20) MiB")
    }

    private func check(_ before: Int, _ sent: Int) throws {
        for process in processes {
            try #require(kill(process, 0) == 0, "a node died within \(sent) frames")
        }
        let growth = try residentBytes() - before
        try #require(growth <= Self.growthMax, "resident memory grew by \(growth >> 20) MiB")
        try ask(try Self.frame(ApiVersionsRequest(), .apiVersions, 0))
    }

    /// Sends a frame and expects an answer.
    func ask(_ frame: [UInt8]) throws {
        let connection = try TestConnection(port: port)
        defer { connection.close() }
        connection.send(frame)
        try #require(connection.answers(seconds: 20), "no answer to a right request")
    }

    private func residentBytes() throws -> Int {
        let status = try String(contentsOfFile: "/proc/\(processes[0])/status", encoding: .utf8)
        let line = try #require(status.split(separator: "\n").first { $0.hasPrefix("VmRSS:") })
        return try #require(line.split(separator: " ").dropLast().last.flatMap { Int($0) }) << 10
    }

    /// A request as a client sends it.
    static func frame(
        _ request: some Message, _ api: ApiKey, _ version: Int16
    ) throws -> [UInt8] {
        var writer = ByteWriter()
        try writer.writeRequest(
            request, api: api, version: version, correlationID: 1, clientID: "fuzz")
        return writer.array()
    }
}
