internal import MillraceBase
package import MillraceStreamCore

// A query of a PySpark job in the output of `job progress` and `job describe`.
extension LaneStatus {
    /// Nil unless this is a query.
    /// - Parameter isDetailed: Adds the plan and the lanes' shares, which a document has only once.
    package func queryJSON(isDetailed: Bool) -> JSONValue? {
        guard let query else { return nil }
        let shares = LaneShares(query)
        let loads = query.loads
        func total(_ bytes: (LaneLoad) -> Int) -> JSONValue {
            loads.map { JSONValue($0.sum(of: bytes)) } ?? .null
        }
        let hotLane = hotLaneWarning.map {
            JSONValue.object([("lane", Self.json(shares.hotLane)), ("message", .text($0))])
        }
        let phases = query.phases?.sorted { $0.key < $1.key }.map { ($0.key, JSONValue($0.value)) }
        var members: [(String, JSONValue)] = [
            ("name", .text(query.name)), ("state", .text(queryState)),
            ("checkpoint", JSONValue(query.checkpoint)), ("batch", JSONValue(query.batch)),
            ("lanes", JSONValue(query.lanes)),
            ("input_rate", inputRate.map(JSONValue.number) ?? .null), ("lag", JSONValue(knownLag)),
            ("lane_loads", .list(laneLoads(of: query, isDetailed ? shares : nil))),
            ("last_error", JSONValue(query.lastError)),
            ("last_error_at", JSONValue(query.lastErrorAt?.rawValue)),
            ("records_in", Self.json(recordsIn)), ("records_out", Self.json(recordsOut)),
            ("duration_ms", phases.map(JSONValue.object) ?? .null),
            ("state_memory_bytes", total(\.memoryBytes)), ("state_disk_bytes", total(\.diskBytes)),
            ("hot_lane", hotLane ?? .null), ("processes", Self.json(query.processes)),
            ("standbys", .list((query.standbys ?? []).map { .text($0) })),
            ("repeated_triggers", Self.json(query.repeatedTriggers)),
            ("dropped_exchange_records", Self.json(query.droppedExchangeRecords)),
            ("exchanged_bytes", Self.json(query.exchangedBytes)),
        ]
        if isDetailed {
            members += [
                ("inputs", .list((query.outline?.inputs ?? []).map(Self.json))),
                ("output", (query.outline?.output).map(Self.json) ?? .null),
                ("plan", JSONValue(query.outline?.plan)),
                ("trigger_ms", JSONValue(query.triggerMs)),
                ("settings", JobSecrets.json(query.outline?.settings ?? [:])),
            ]
        }
        return .object(members)
    }

    private func laneLoads(of query: Query, _ shares: LaneShares?) -> [JSONValue] {
        (query.loads ?? []).enumerated().map { lane, load in
            var members: [(String, JSONValue)] = [
                ("lane", JSONValue(lane)), ("worker", JSONValue(load.worker ?? query.worker)),
                ("rows", JSONValue(load.rows)), ("state_memory_bytes", JSONValue(load.memoryBytes)),
                ("state_disk_bytes", JSONValue(load.diskBytes)),
            ]
            guard let shares else { return .object(members) }
            members += [
                ("process", .text(load.process ?? process)),
                ("keyed_rows", Self.json(load.keyedRows)),
                ("share", shares.share(of: lane).map(JSONValue.number) ?? .null),
                ("keyed_share", shares.keyedShare(of: lane).map(JSONValue.number) ?? .null),
            ]
            return .object(members)
        }
    }

    private static func json(_ number: Int?) -> JSONValue { number.map { JSONValue($0) } ?? .null }

    private static func json(_ endpoint: QueryOutline.Endpoint) -> JSONValue {
        .object([
            ("description", JSONValue(endpoint.description)),
            ("topics", .list(endpoint.topics.map { .text($0) })),
            ("topic_count", JSONValue(endpoint.topicCount)),
            ("servers", JSONValue(endpoint.servers)),
        ])
    }
}
