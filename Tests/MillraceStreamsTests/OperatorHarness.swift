import Foundation
import MillraceBase
import MillraceClientCore
import MillraceRocksDB
import MillraceStreamCore
import MillraceStreams
import TestSupport

/// A lane count and a store. `Setup.all` is the matrix on which every operator is tested.
struct Setup: Sendable, CustomStringConvertible {
    var lanes: Int32
    var isOnDisk: Bool

    /// `make test` takes one setup of each store.
    static let all = Cases.divided(
        [(1, true), (2, false), (1, false), (5, true)], quick: 2
    ).map { Setup(lanes: $0, isOnDisk: $1) }

    var description: String { "\(lanes) lanes, \(isOnDisk ? "RocksDB" : "memory")" }
}

/// A directory for RocksDB copies that is deleted when it is released.
final class CopyDirectory {
    private let url = FileManager.default.temporaryDirectory.appending(path: "state-\(UUID())")

    deinit { try? FileManager.default.removeItem(at: url) }

    func open(lane: Int32) throws -> any StateCopy {
        guard let open = StateStorage.rocksDB().open else { throw CocoaError(.featureUnsupported) }
        return try open(
            StateCopyLocation(directory: url.path, lane: lane, lanes: 5, topicID: "test"))
    }
}

extension LocalRun {
    /// Builds a job and starts it on a setup.
    static func start(
        _ setup: Setup, partitions: Int32 = 5, _ build: (Job) throws -> Void
    ) throws -> LocalRun {
        let job = Job(name: "test")
        try build(job)
        return try LocalRun(
            try Plan(job), lanes: setup.lanes, partitions: partitions,
            openCopy: setup.isOnDisk ? CopyDirectory().open : nil)
    }

    /// Feeds records in random portions, in their order. In between, lanes commit and die at
    /// random. Give each record a `partition`, so that its lateness does not depend on the
    /// portions.
    func feedRandomly(_ records: [ProducerRecord], using random: inout SeededGenerator) throws {
        var rest = records[...]
        while !rest.isEmpty {
            let portion = rest.prefix(Int.random(in: 1...max(records.count / 8, 2), using: &random))
            rest = rest.dropFirst(portion.count)
            let topics = Dictionary(grouping: portion, by: \.topic).sorted { $0.key < $1.key }
            for (topic, records) in topics { try feed(topic, records) }
            switch Int.random(in: 0..<6, using: &random) {
            case 0: try restart()
            case 1:
                try commitOnce()
                try restart()
            case 2: try commitOnce()
            case 3: break
            default: try commit()
            }
        }
        try commit()
    }

    /// The values that the job has written to a topic, as text.
    func values(of topic: String) -> [String] {
        records(of: topic).map { String(decoding: $0.value ?? [], as: UTF8.self) }
    }

    /// The values that the job has written to a topic, decoded by Foundation.
    func values<Value: Decodable>(of topic: String, as _: Value.Type) throws -> [Value] {
        let decoder = JSONDecoder()
        return try records(of: topic).map {
            try decoder.decode(Value.self, from: Data($0.value ?? []))
        }
    }
}

extension ProducerRecord {
    /// A record whose value Foundation has encoded.
    static func json(
        _ value: some Encodable, topic: String, partition: Int32, key: String? = nil,
        time: Int64 = 0
    ) throws -> ProducerRecord {
        ProducerRecord(
            topic: topic, partition: partition, key: key.map { Array($0.utf8) },
            value: Array(try JSONEncoder().encode(value)), timestamp: Timestamp(time))
    }
}
