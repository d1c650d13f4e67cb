// The keys that SET accepts.
extension QuerySettings {
    private static let keys = [
        "execution.runtime-mode", "pipeline.bad-records", "pipeline.name", "python.executable",
        "python.files", "state.backend.type", "table.exec.source.idle-timeout",
        "table.exec.state.ttl", "table.local-time-zone", "pipeline.lost-records",
        "table.exec.match.max-partial-matches", "table.exec.match.max-rows",
        "pipeline.max-event-time-ahead", "pipeline.kafka-servers", "pipeline.accept-repeated-rows",
    ]
    /// Keys that resemble Flink's tuning settings, so only their last part is checked for typos.
    private static let tuningKeys = [
        "pipeline.connector-backlog", "state.backend.rocksdb.memory-per-process",
        "state.backend.rocksdb.standbys", "table.exec.source.advance-when-idle",
    ]
    private static let emitKeys = [
        "allow-lateness", "early-fire.enabled", "early-fire.delay", "late-fire.enabled",
        "late-fire.delay",
    ].map { "table.exec.window.\($0)" }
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

    /// Parses a size such as `512 MB` or `2g`, of at most 16 TB.
    private static func bytes(in option: SQLOption, atLeast least: String) throws(ScriptError)
        -> Int
    {
        func parse(_ value: String) -> Int? {
            let text = value.filter { $0 != " " }.lowercased()
            let digits = text.prefix { $0.isASCII && $0.isNumber }
            let unit = String(text.dropFirst(digits.count))
            let power = ["", "k", "m", "g", "t"].firstIndex { unit == $0 || unit == $0 + "b" }
            guard let number = Int(digits), let power, number <= 1 << (44 - 10 * power) else {
                return nil
            }
            return number << (10 * power)
        }
        if let size = parse(option.value), size >= parse(least) ?? 0 { return size }
        throw ScriptError(
            "'\(option.key)' takes a size from '\(least)' to '16 TB', such as '512 MB'",
            at: option.position)
    }

    /// Checks the settings that depend on each other. A script can set them in any order.
    /// - Returns: warnings.
    func check() throws(ScriptError) -> [String] {
        guard !advancesWhenIdle || idleTimeout != nil else {
            throw ScriptError(
                "'table.exec.source.advance-when-idle' requires a 'table.exec.source.idle-timeout' "
                    + "above 0")
        }
        guard !lateFire.isEnabled || allowedLateness > 0 else {
            throw ScriptError(
                "'table.exec.window.late-fire.enabled' requires "
                    + "'table.exec.window.allow-lateness', such as '1 h'")
        }
        var warnings = [("early", earlyFire), ("late", lateFire)].compactMap { name, firing in
            firing.isEnabled || firing.delay == 0
                ? nil
                : "'table.exec.window.\(name)-fire.delay' has no effect without SET "
                    + "'table.exec.window.\(name)-fire.enabled' = 'true'"
        }
        if !keepsStateOnDisk, standbys > 0 || stateMemory != QuerySettings().stateMemory {
            warnings.append(
                "'state.backend.rocksdb.*' has no effect without SET 'state.backend.type' = "
                    + "'rocksdb' or a 'postgres-cdc' table")
        }
        return warnings
    }

    private static func isMisspelled(_ key: String) -> Bool {
        func isNear(_ text: Substring?, _ known: Substring?) -> Bool {
            guard let text, let known else { return false }
            return ScriptError.nearest(to: String(text), among: [String(known)]) != nil
                && abs(known.utf8.count - text.utf8.count) <= 1
        }
        let last = key.split(separator: ".").last
        return key.hasPrefix("table.exec.window.") || key.hasPrefix("table.exec.match.")
            || keys.contains { isNear(key[...], $0[...]) }
            || tuningKeys.contains { isNear(last, $0.split(separator: ".").last) }
    }

    /// Returns the setting that does what an ignored setting of Flink does there. Flink's names
    /// stay without effect, because released scripts that set them must keep their results.
    private static func counterpart(of key: String) -> String? {
        if key == "state.backend.rocksdb.memory.fixed-per-slot" {
            return "state.backend.rocksdb.memory-per-process"
        }
        let prefix = "table.exec.emit."
        guard key.hasPrefix(prefix) else { return nil }
        return emitKeys.first { $0 == "table.exec.window.\(key.dropFirst(prefix.count))" }
    }

    private static func limit(in option: SQLOption) throws(ScriptError) -> Int {
        if let number = Int(option.value), number > 0 { return number }
        throw ScriptError("'\(option.key)' takes a positive whole number", at: option.position)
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
        func flag() throws(ScriptError) -> Bool { try choice("true", "false") == "true" }
        switch option.key {
        case "pipeline.connector-backlog":
            connectorBacklog = try Self.bytes(in: option, atLeast: "64 KB")
        case "state.backend.rocksdb.memory-per-process":
            stateMemory = try Self.bytes(in: option, atLeast: "16 MB")
        case "state.backend.rocksdb.standbys":
            guard let count = Int(option.value), (0...100).contains(count) else {
                throw ScriptError("'\(option.key)' must be from 0 to 100", at: option.position)
            }
            standbys = count
        case "table.exec.window.allow-lateness": allowedLateness = try Self.milliseconds(in: option)
        case "table.exec.window.early-fire.delay":
            earlyFire.delay = try Self.milliseconds(in: option)
        case "table.exec.window.early-fire.enabled": earlyFire.isEnabled = try flag()
        case "table.exec.window.late-fire.delay": lateFire.delay = try Self.milliseconds(in: option)
        case "table.exec.window.late-fire.enabled": lateFire.isEnabled = try flag()
        case "table.exec.source.advance-when-idle": advancesWhenIdle = try flag()
        case "execution.runtime-mode": isBounded = try choice("streaming", "batch") == "batch"
        case "pipeline.accept-repeated-rows": acceptRepeatedRows = option.value
        case "pipeline.bad-records": keepsBadRecords = try choice("stop", "dead-letter") != "stop"
        case "pipeline.kafka-servers":
            usesProgramServers = try choice("auto", "program") == "program"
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
            isStateBackendSet = true
        case "table.exec.match.max-partial-matches":
            partialMatchesMax = try Self.limit(in: option)
        case "table.exec.match.max-rows": matchRowsMax = try Self.limit(in: option)
        case "table.exec.source.idle-timeout": idleTimeout = try duration()
        case "table.exec.state.ttl": stateTTL = try duration()
        case "table.local-time-zone": timeZone = TimeZoneName.standard(option.value)
        default:
            let isMisspelled = Self.isMisspelled(option.key)
            guard !isMisspelled, Self.ignoredPrefixes.contains(where: option.key.hasPrefix) else {
                let known = (Self.keys + Self.tuningKeys + Self.emitKeys).sorted()
                throw .unknown("setting", option.key, among: known, at: option.position)
            }
            let advice = Self.counterpart(of: option.key).map { "; use '\($0)'" } ?? ""
            return ScriptError(
                "the setting '\(option.key)' has no effect\(advice)", at: option.position)
        }
        return nil
    }
}
