internal import MillraceBase
package import MillraceStreamCore
internal import Workers

extension LaneStatus {
    /// The lane in the output of `job progress` and `job describe`.
    package var statusJSON: JSONValue {
        let batch: JSONValue = .object([
            ("records", JSONValue(lastBatch.records)), ("bytes", JSONValue(lastBatch.bytes)),
            ("process_ms", .number(lastBatch.processMs)),
            ("commit_ms", .number(lastBatch.commitMs)),
        ])
        return .object([
            ("lane", JSONValue(Int(lane))), ("process", .text(process)),
            ("at", .integer(at.rawValue)), ("operators", .list(operators.map(Self.json))),
            ("sources", .list(sources.map(Self.json))), ("times", .list(times.map(Self.json))),
            ("state_keys", JSONValue(stateKeys)), ("bad_records", JSONValue(badRecords)),
            ("late_records", JSONValue(lateRecords)), ("lost_records", JSONValue(lostRecords)),
            ("batches", JSONValue(batches)), ("last_batch", batch),
            ("restarts", JSONValue(restarts)), ("stopped_by", JSONValue(stoppedBy)),
            ("warnings", .list((warnings ?? []).map { .text($0) })),
            ("waiting_for", JSONValue(waitingFor)),
            ("blocked_since", JSONValue(blockedSince?.rawValue)),
            ("stale", .boolean(!StaleReports([self]).lanes.isEmpty)),
            ("connectors", .list(ConnectorTotal.all(in: [self]).map(\.statusJSON))),
            ("input_rate", inputRate.map(JSONValue.number) ?? .null),
            ("output_rate", outputRate.map(JSONValue.number) ?? .null),
            ("query", queryJSON(isDetailed: false) ?? .null),
        ])
    }

    /// `failed`, `stopped`, `stale` or `running`.
    package var queryState: String {
        if stoppedBy != nil { return "failed" }
        if isComplete == true { return "stopped" }
        return StaleReports([self]).lanes.isEmpty ? "running" : "stale"
    }

    /// What the report is about, for messages.
    var subject: String { query.map { "query \($0.name)" } ?? "lane \(lane)" }

    /// The lanes' warnings without duplicates. All lanes report the warnings of the plan.
    package static func warnings(of lanes: [LaneStatus]) -> [String] {
        var seen: Set<String> = []
        return lanes.flatMap { $0.warnings ?? [] }.filter { seen.insert($0).inserted }
    }

    private static func json(_ counts: Operator) -> JSONValue {
        .object([
            ("id", JSONValue(counts.id)), ("name", .text(counts.name)),
            ("records_in", JSONValue(counts.recordsIn)),
            ("records_out", JSONValue(counts.recordsOut)),
        ])
    }

    private static func json(_ source: Source) -> JSONValue {
        .object([
            ("partition", .text(source.partition)), ("position", .integer(source.position)),
            ("end", .integer(source.end)), ("behind_ms", .integer(source.behindMs)),
        ])
    }

    private static func json(_ time: Time) -> JSONValue {
        .object([
            ("name", .text(time.name)), ("reached", JSONValue(time.reached?.rawValue)),
            ("held_back_by", JSONValue(time.heldBackBy.map { Int64($0) })),
            ("slowest_input", JSONValue(time.slowestInput?.name)),
        ])
    }
}

extension ConnectorStatus {
    /// `failing`, `finished`, `paused` or `running`.
    package var stateName: String {
        if isFailing { return "failing" }
        if isComplete { return "finished" }
        return isPaused ? "paused" : "running"
    }

    var statusJSON: JSONValue {
        let counters = counters.sorted { $0.key < $1.key }
        return .object([
            ("name", .text(name)), ("direction", .text(direction.rawValue)),
            ("summary", .text(summary)), ("guarantee", .text(guarantee)),
            ("state", .text(stateName)), ("records", JSONValue(records)),
            ("backlog", .integer(backlog)), ("bad_records", JSONValue(badRecords)),
            ("last_error", JSONValue(lastError)),
            ("last_error_at", JSONValue(lastErrorAt?.rawValue)),
            ("counters", .object(counters.map { ($0.key, JSONValue($0.value)) })),
        ])
    }
}

extension JobReport {
    var statusJSON: JSONValue {
        .object([
            ("name", .text(workerName)), ("processes", JSONValue(state.wanted)),
            ("running", JSONValue(state.running)), ("restarts", JSONValue(state.restarts)),
            ("trouble", JSONValue(state.trouble)), ("lines", .list(lines.map { .text($0) })),
        ])
    }
}
