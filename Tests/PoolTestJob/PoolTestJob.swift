import Millrace

/// The job that the end-to-end tests of the worker pool submit. It sums numbers by key, and its
/// parameters select a fault or an edit.
@main struct PoolTestJob: StreamJob {
    struct Row: Codable {
        var key: String
        var n: Int
    }

    struct Unavailable: Error, CustomStringConvertible {
        var description: String { "the database is unavailable" }
    }

    func build(_ job: Job) throws {
        let prefix = try job.parameters.string("prefix")
        let variant = try job.parameters.choice(
            "variant",
            of: [
                "plain", "print", "memory", "batch", "second-sink", "integer-key", "initial-value",
                "slow",
            ],
            default: "plain")
        let rows = job.topic("\(prefix)in", as: .json(Row.self))
            .peek { row in
                if variant == "print" { print("saw \(row.key)") }
                if variant == "slow" { spin(for: .milliseconds(row.n)) }
                if variant == "memory" { print([UInt8](repeating: 1, count: row.n).count) }
            }
        switch variant {
        case "batch": rows.foreachBatch { _, _ in throw Unavailable() }
        case "initial-value": sum(rows.keyBy(\.key), from: 100, to: ["\(prefix)out"])
        case "integer-key": sum(rows.keyBy(\.key.count), to: ["\(prefix)out"])
        case "second-sink": sum(rows.keyBy(\.key), to: ["\(prefix)out", "\(prefix)copy"])
        default: sum(rows.keyBy(\.key), to: ["\(prefix)out"])
        }
    }

    private func sum<Key>(_ rows: KeyedStream<Key, Row>, from initial: Int = 0, to topics: [String])
    {
        let sums = rows.aggregateByKey(initial, add: { $0 += $1.n }, merge: { $0 += $1 })
        for topic in topics { sums.to(.topic(topic, as: .json)) }
    }
}

private func spin(for time: Duration) {
    let end = ContinuousClock.now + time
    while .now < end {}
}
