// The keys that SET accepts.
extension QuerySettings {
    private static let keys = [
        "execution.runtime-mode", "pipeline.bad-records", "pipeline.name", "python.executable",
        "python.files", "state.backend.type", "table.exec.source.idle-timeout",
        "table.exec.state.ttl", "table.local-time-zone", "pipeline.lost-records",
        "pipeline.max-event-time-ahead",
    ]
    /// Flink's settings for tuning and deployment, which do not change results.
    private static let ignoredPrefixes = [
        "execution.", "jobmanager.", "parallelism.", "pipeline.", "python.", "restart-strategy",
        "sql-client.", "state.", "table.dml-sync", "table.dynamic-table-options.", "table.exec.",
        "table.optimizer.", "taskmanager.",
    ]
    private static let units: [(names: [String], milliseconds: Int64)] = [
        (["", "ms", "milli", "millisecond"], 1), (["s", "sec", "second"], 1000),
        (["m", "min", "minute"], 60_000), (["h", "hour"], 3_600_000), (["d", "day"], 86_400_000),
    ]

    /// Parses a duration such as `500 ms`, `10s` or `7 days` into milliseconds.
    package static func milliseconds(in option: SQLOption) throws(ScriptError) -> Int64 {
        let text = option.value.filter { $0 != " " }.lowercased()
        let digits = text.prefix { $0.isASCII && $0.isNumber }
        let name = String(text.dropFirst(digits.count))
        let unit =
            units.first { $0.names.contains(name) }
            ?? units.first { $0.names.contains { $0 + "s" == name } }
        guard let number = Int64(digits), let unit, number <= (1 << 45) / unit.milliseconds else {
            throw ScriptError(
                "'\(option.key)' takes a duration such as '500 ms', '10 s', '1 h' or '7 d'",
                at: option.position)
        }
        return number * unit.milliseconds
    }

    /// - Returns: a warning if the key has no effect.
    mutating func apply(_ option: SQLOption) throws(ScriptError) -> ScriptError? {
        func choice(_ values: String...) throws(ScriptError) -> String {
            let value = option.value.lowercased()
            if values.contains(value) { return value }
            throw ScriptError(
                "'\(option.key)' must be \(values.map(\.quotedLiteral).joined(separator: " or "))",
                at: option.position)
        }
        func duration() throws(ScriptError) -> Int64? {
            let milliseconds = try Self.milliseconds(in: option)
            return milliseconds > 0 ? milliseconds : nil
        }
        switch option.key {
        case "execution.runtime-mode": isBounded = try choice("streaming", "batch") == "batch"
        case "pipeline.bad-records": keepsBadRecords = try choice("stop", "dead-letter") != "stop"
        case "pipeline.lost-records": skipsLostRecords = try choice("stop", "skip") == "skip"
        case "pipeline.max-event-time-ahead": eventTimeAhead = try Self.milliseconds(in: option)
        case "pipeline.name": jobName = option.value
        case "python.executable": pythonExecutable = option.value
        case "python.files":
            pythonFiles = option.value.split(separator: ",").map {
                String($0.drop { $0 == " " }.reversed().drop { $0 == " " }.reversed())
            }
        case "state.backend.type", "state.backend":
            keepsStateOnDisk = try choice("hashmap", "rocksdb") == "rocksdb"
        case "table.exec.source.idle-timeout": idleTimeout = try duration()
        case "table.exec.state.ttl": stateTTL = try duration()
        case "table.local-time-zone": timeZone = option.value
        default:
            let isMisspelled = Self.keys.contains {
                ScriptError.nearest(to: option.key, among: [$0]) != nil
                    && abs($0.utf8.count - option.key.utf8.count) <= 1
            }
            guard !isMisspelled, Self.ignoredPrefixes.contains(where: option.key.hasPrefix) else {
                throw .unknown("setting", option.key, among: Self.keys, at: option.position)
            }
            return ScriptError("the setting '\(option.key)' has no effect", at: option.position)
        }
        return nil
    }
}
