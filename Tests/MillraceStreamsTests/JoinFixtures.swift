import Foundation
import MillraceBase
import MillraceClientCore
import MillraceRecords
import MillraceStreamCore
import MillraceStreams
import Testing

/// An element of a joined stream.
struct JoinEvent: Codable, Sendable {
    var id: Int
    var key: String
    var time: Timestamp

    var millis: Int64 { time.rawValue }
}

/// Random input for joins. Keys and times are few, so equal times and boundaries are common.
struct JoinInput {
    /// The `outOfOrderness` of every stream.
    static let disorder: Int64 = 3

    /// An event, where it is written, and the watermark of that partition before it.
    struct Entry {
        var event: JoinEvent
        var topic: String
        var partition: Int32
        var watermark: Int64
    }

    var entries: [Entry] = []

    init(topics: [String], count: Int = 240, using random: inout SeededGenerator) {
        var watermarks: [String: Int64] = [:]
        for id in 0..<count {
            let topic = topics[Int.random(in: topics.indices, using: &random)]
            let partition = Int32.random(in: 0..<5, using: &random)
            let delay = Int64.random(in: 0...(id % 6 == 0 ? 30 : 5), using: &random)
            let time = Int64(id / 2) - 20 - delay
            let key = String(repeating: "k", count: Int.random(in: 0..<6, using: &random))
            let watermark = watermarks["\(topic)\(partition)"] ?? .min
            watermarks["\(topic)\(partition)"] = max(watermark, time - Self.disorder)
            entries.append(
                Entry(
                    event: JoinEvent(id: id, key: key, time: Timestamp(time)), topic: topic,
                    partition: partition, watermark: watermark))
        }
    }

    func records() throws -> [ProducerRecord] {
        try entries.map { try .json($0.event, topic: $0.topic, partition: $0.partition) }
    }

    func onTime(_ topic: String, lateness: Int64) -> [JoinEvent] {
        entries.filter { $0.topic == topic && $0.event.millis + lateness >= $0.watermark }
            .map(\.event)
    }

    func lateIDs(_ topic: String, lateness: Int64) -> [Int] {
        entries.filter { $0.topic == topic && $0.event.millis + lateness < $0.watermark }
            .map(\.event.id)
    }
}

/// The four joins, for parameterized tests.
enum JoinVariant: String, CaseIterable, Sendable {
    case inner, left, right, full

    /// Joins two lists by comparing all pairs.
    func reference(
        _ left: [JoinEvent], _ right: [JoinEvent], matches: (JoinEvent, JoinEvent) -> Bool
    ) -> [(left: JoinEvent?, right: JoinEvent?)] {
        var pairs: [(left: JoinEvent?, right: JoinEvent?)] = []
        for a in left {
            let partners = right.filter { $0.key == a.key && matches(a, $0) }
            pairs += partners.map { (a, $0) }
            if partners.isEmpty, self == .left || self == .full { pairs.append((a, nil)) }
        }
        guard self == .right || self == .full else { return pairs }
        for b in right where !left.contains(where: { $0.key == b.key && matches($0, b) }) {
            pairs.append((nil, b))
        }
        return pairs
    }
}

/// The IDs of a join's arguments, such as `1-2` or `1-none`.
@Sendable func pairText(_ left: JoinEvent?, _ right: JoinEvent?) -> String {
    [left, right].map { $0.map { "\($0.id)" } ?? "none" }.joined(separator: "-")
}

extension Job {
    func joinEvents(_ topic: String) -> KeyedStream<String, JoinEvent> {
        self.topic(topic, as: .json(JoinEvent.self))
            .eventTime(\.time, outOfOrderness: .milliseconds(JoinInput.disorder))
            .keyBy(\.key)
    }
}

extension DataStream {
    /// Makes every element cost a share of the work budget, so that a transaction holds `count`.
    func fillingBudget(after count: Int) -> DataStream<Element> {
        then("costly") { wiring, _, output in
            { element, time in
                wiring.spend(Wiring.workBudget / count)
                output(&element, time)
            }
        }
    }
}

extension LocalRun {
    func send(_ topic: String, _ events: [(id: Int, key: String, time: Int64)]) throws {
        let records = try events.map { id, key, time in
            try ProducerRecord.json(
                JoinEvent(id: id, key: key, time: Timestamp(time)), topic: topic, partition: 0)
        }
        try feed(topic, records)
    }

    /// The results of a topic as `value@timestamp`, sorted.
    func timedValues(of topic: String) -> [String] {
        zip(values(of: topic), records(of: topic)).map { "\($0)@\($1.timestamp.rawValue)" }.sorted()
    }

    func eventIDs(of topic: String) throws -> [Int] {
        try values(of: topic, as: JoinEvent.self).map(\.id).sorted()
    }

    /// Commits one transaction at a time, with a restart after each, until a topic has `count`
    /// records.
    /// - Returns: the most records that one transaction added.
    func commitWithRestarts(until topic: String, has count: Int) throws -> Int {
        var largest = 0
        for _ in 0..<200 where records(of: topic).count < count {
            let before = records(of: topic).count
            try commitOnce()
            largest = max(largest, records(of: topic).count - before)
            try restart()
        }
        return largest
    }

    /// The headers of the dead letters.
    var deadLetterHeaders: [[String: String]] {
        records(of: "test.errors").map { letter in
            letter.headers.reduce(into: [:]) {
                $0[$1.key] = String(decoding: $1.value ?? [], as: UTF8.self)
            }
        }
    }
}

/// The error of a join function in tests.
struct RejectedPair: Error {}

/// Why the plan of a job is invalid, or nil.
func joinPlanProblem(_ build: (Job) -> Void) -> String? {
    let job = Job(name: "test")
    build(job)
    do { _ = try Plan(job) } catch { return error.description }
    return nil
}
