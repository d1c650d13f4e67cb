internal import MillraceBase
internal import MillraceClientCore
internal import MillraceStreams
internal import SQLEngine

/// Builds the JSON of Spark's progress reports and listener events. Values are JSON texts.
enum JSONText {
    static func object(_ members: some Sequence<(key: String, value: String)>) -> String {
        "{" + members.map { "\(string($0.key)):\($0.value)" }.joined(separator: ",") + "}"
    }

    static func object(_ members: KeyValuePairs<String, String>) -> String {
        object(Array(members))
    }

    static func array(_ elements: [String]) -> String {
        "[" + elements.joined(separator: ",") + "]"
    }

    static func string(_ text: String?) -> String {
        let writer = JSONWriter()
        guard let text, (try? writer.encode(text)) != nil else { return "null" }
        return writer.withBytes { String(decoding: $0, as: UTF8.self) }
    }

    static func time(_ milliseconds: Int64) -> String { string(Timestamp(milliseconds).rfc3339) }

    static func offsets(_ offsets: Offsets?) -> String {
        guard let offsets else { return "null" }
        let topics = Dictionary(grouping: offsets.sorted { $0.key < $1.key }, by: \.key.topic)
        return object(
            topics.sorted { $0.key < $1.key }.map { topic, partitions in
                (topic, object(partitions.map { ("\($0.key.index)", "\($0.value)") }))
            })
    }
}

/// What identifies a query in its reports.
struct QueryIdentity: Sendable {
    var id: String
    let runID = Uuid.random().standardText
    let name: String?

    /// An object that starts with the ids.
    func json(_ members: KeyValuePairs<String, String>) -> String {
        let ids = [(key: "id", value: JSONText.string(id)), ("runId", JSONText.string(runID))]
        return JSONText.object(ids + Array(members))
    }
}

/// The contents of Spark's `StreamingQueryProgress`. Times are in milliseconds.
struct ProgressReport {
    /// What a trigger has read from one source.
    struct Source {
        var name: String
        /// Nil in the first trigger.
        var start: Offsets?
        var end: Offsets
        var latest: Offsets
        var rows: Int
    }

    /// What a trigger has read from a `StreamSource`.
    struct Position {
        var log: PositionLog
        var rows = 0
    }

    var batchID: Int64
    var startTime: Int64
    var duration: Int64 = 0
    /// The time between the starts of the previous trigger and this one.
    var interval: Int64?
    /// The entries of `durationMs` other than the total.
    var phases: [String: Int64] = [:]
    var watermark: Int64
    var sources: [Source] = []
    var positions: [Position] = []
    /// The report of this trigger, or of the last one if the query is idle.
    var operators: TriggerReport?
    var isIdle = false
    var lanes: Int32
    var sink: String
    var outputRows = 0
    /// The JSON object of each observation.
    var observed: [(key: String, value: String)] = []

    var inputRows: Int { sources.reduce(0) { $0 + $1.rows } + positions.reduce(0) { $0 + $1.rows } }

    /// - Parameter counts: For `sources`, and then for `positions`.
    mutating func setRows(_ counts: [Int]) {
        for index in sources.indices { sources[index].rows = counts[index] }
        for index in positions.indices { positions[index].rows = counts[sources.count + index] }
    }

    func json(for query: QueryIdentity) -> String {
        let rows = inputRows
        let durations = phases.merging(["triggerExecution": duration]) { $1 }.sorted(by: <)
        return query.json([
            "name": JSONText.string(query.name), "timestamp": JSONText.time(startTime),
            "batchId": "\(batchID)", "batchDuration": "\(duration)", "numInputRows": "\(rows)",
            "inputRowsPerSecond": Self.rate(rows, interval),
            "processedRowsPerSecond": Self.rate(rows, duration),
            "durationMs": JSONText.object(durations.map { ($0, "\($1)") }),
            "eventTime": JSONText.object(eventTimes.map { ($0, JSONText.time($1)) }),
            "stateOperators": JSONText.array((operators?.stateOperators ?? []).map(json)),
            "sources": JSONText.array(sources.map(json) + positions.map(json)),
            "sink": JSONText.object([
                "description": JSONText.string(sink), "numOutputRows": "\(outputRows)",
                "metrics": "{}",
            ]),
            "observedMetrics": JSONText.object(observed),
        ])
    }

    private static func rate(_ rows: Int, _ milliseconds: Int64?) -> String {
        "\(milliseconds.map { Double(rows) * 1000 / Double(max($0, 1)) } ?? 0)"
    }

    /// As in Spark, the statistics are those of the first watermark operator with rows.
    private var eventTimes: [(String, Int64)] {
        guard let all = operators?.eventTimes, !all.isEmpty else { return [] }
        guard !isIdle, let times = all.first(where: { $0.count >= 1 }) else {
            return [("watermark", watermark)]
        }
        return [
            ("avg", times.average), ("max", times.maximum), ("min", times.minimum),
            ("watermark", watermark),
        ]
    }

    private func json(_ state: TriggerReport.StateMetrics) -> String {
        JSONText.object([
            "operatorName": JSONText.string(state.name), "numRowsTotal": "\(state.rowsTotal)",
            "numRowsUpdated": "\(isIdle ? 0 : state.rowsUpdated)", "allUpdatesTimeMs": "0",
            "numRowsRemoved": "\(isIdle ? 0 : state.rowsRemoved)", "allRemovalsTimeMs": "0",
            "commitTimeMs": "0", "memoryUsedBytes": "\(state.memoryBytes)",
            "numRowsDroppedByWatermark": "\(isIdle ? 0 : state.rowsDropped)",
            "numShufflePartitions": "\(lanes)", "numStateStoreInstances": "\(lanes)",
            "customMetrics": "{}",
        ])
    }

    private func json(_ source: Position) -> String {
        JSONText.object([
            "description": JSONText.string(source.log.name),
            "startOffset": batchID == 0 ? "null" : source.log.committed,
            "endOffset": source.log.end, "latestOffset": source.log.end,
            "numInputRows": "\(source.rows)",
            "inputRowsPerSecond": Self.rate(source.rows, interval),
            "processedRowsPerSecond": Self.rate(source.rows, duration), "metrics": "{}",
        ])
    }

    private func json(_ source: Source) -> String {
        let lags = source.latest.map { max($1 - (source.end[$0] ?? $1), 0) }
        let average = lags.reduce(0.0) { $0 + Double($1) } / Double(max(lags.count, 1))
        return JSONText.object([
            "description": JSONText.string("KafkaV2[\(source.name)]"),
            "startOffset": JSONText.offsets(source.start),
            "endOffset": JSONText.offsets(source.end),
            "latestOffset": JSONText.offsets(source.latest), "numInputRows": "\(source.rows)",
            "inputRowsPerSecond": Self.rate(source.rows, interval),
            "processedRowsPerSecond": Self.rate(source.rows, duration),
            "metrics": JSONText.object([
                "avgOffsetsBehindLatest": JSONText.string("\(average)"),
                "maxOffsetsBehindLatest": JSONText.string("\(lags.max() ?? 0)"),
                "minOffsetsBehindLatest": JSONText.string("\(lags.min() ?? 0)"),
            ]),
        ])
    }
}
