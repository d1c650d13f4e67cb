internal import MillraceStreams
internal import SQLLanguage
internal import SparkConnectors
internal import SparkPlans
internal import SparkRuntime
internal import SparkWire

/// The settings of a session. Any key is stored, unless its value would change results in a way
/// that Millrace does not implement. An unknown `spark.sql` key gets a warning.
struct SessionConfig: Sendable {
    static let timeZoneKey = "spark.sql.session.timeZone"
    static let ansiKey = "spark.sql.ansi.enabled"
    /// Every character set is available, whatever its value.
    static let charsetsKey = "spark.sql.legacy.javaCharsets"
    static let timeParserKey = "spark.sql.legacy.timeParserPolicy"
    static let standbysKey = "spark.millrace.standbys"
    static let intervalKey = "spark.millrace.interval"
    static let timeAheadKey = "spark.millrace.maxEventTimeAhead"
    /// Holds the implied ANSI mode in `recorded`. No program can set it.
    private static let packageKey = "spark.millrace.packageANSI"
    static let kafkaServersKey = "spark.millrace.kafka.servers"
    /// Only Python reads it.
    static let statePackagesKey = "spark.millrace.statePackages"
    static let base64Key = "spark.sql.chunkBase64String.enabled"
    /// The upgrade step of each removed setting.
    private static let removed = [
        "spark.millrace.exactFunctions":
            "functions always give Spark's values; remove the setting, and for the type DOUBLE, "
            + "cast the result of regr_avgx or regr_avgy"
    ]

    /// The settings that were set explicitly.
    private(set) var values: [String: String]

    /// The defaults that a job's bundle or a query's checkpoint has pinned.
    var pinned: [String: String] = [:]
    /// See `ProgramBundle.ignoredSettings`.
    var ignored: Set<String> = []
    /// The defaults that a package of Spark 2 or 3, or a checkpoint instead of it, has selected.
    private var implied: [String: String] = [:]
    /// Lines for standard error.
    private var messages: [String] = []

    init(application: String) { values = ["spark.app.name": application] }

    /// Takes the settings of the driver's `recorded`.
    init(recorded: [String: String]) {
        values = recorded
        implied[Self.ansiKey] = values.removeValue(forKey: Self.packageKey)
    }

    /// What an executor needs to arrive at the same `querySettings`.
    var recorded: [String: String] {
        var all = chosen
        all[Self.ansiKey] = valuesAndPins[Self.ansiKey]
        all[Self.packageKey] = implied[Self.ansiKey]
        all[Self.timeZoneKey] = self[Self.timeZoneKey]
        return all
    }

    /// The settings that are set or pinned.
    var valuesAndPins: [String: String] { values.merging(pinned) { own, _ in own } }

    /// The settings that are set, pinned or implied.
    var chosen: [String: String] { valuesAndPins.merging(implied) { own, _ in own } }

    subscript(key: String) -> String? {
        values[key] ?? pinned[key] ?? implied[key] ?? KnownSettings.defaultValue(of: key)
            ?? PinnedSetting.defaults[key]
            ?? ResourceSettings.Key(rawValue: key).map(resources.text)
    }

    /// The ANSI mode, if it comes from a package and not from a setting.
    var impliedANSI: Bool? {
        guard values[Self.ansiKey] == nil, pinned[Self.ansiKey] == nil else { return nil }
        return implied[Self.ansiKey].flatMap { Bool($0) }
    }

    /// Replaces the default of a package with the mode of a checkpoint.
    mutating func keepANSI(_ isANSI: Bool) {
        implied[Self.ansiKey] = String(isANSI)
        // No package had an effect on that checkpoint.
        if isANSI { implied[Self.timeParserKey] = nil }
        messages.append(
            "millrace: note: the checkpoint keeps \(Self.ansiKey)=\(isANSI); set it to change the "
                + "mode")
    }

    mutating func takeMessages() -> [String] {
        defer { messages = [] }
        // One request can name a package and then set the mode.
        return messages.filter { impliedANSI != nil || !$0.hasPrefix("millrace: note:") }
    }

    private var resources: ResourceSettings { ResourceSettings(checked: values) }

    var querySettings: QuerySettings {
        var settings = QuerySettings()
        settings.dialect = .spark
        settings.resources = resources
        settings.standbys = self[Self.standbysKey].flatMap { Int($0) } ?? 0
        // After a failure all lanes are loaded again, so their owners need local copies too.
        if settings.standbys > 0, settings.resources.state == .auto {
            settings.resources.state = .rocksdb
        }
        settings.pandasBatchRows =
            self["spark.sql.execution.arrow.maxRecordsPerBatch"].flatMap { Int($0) } ?? 0
        settings.isANSI = self[Self.ansiKey]?.lowercased() != "false"
        settings.isCaseSensitive = self["spark.sql.caseSensitive"]?.lowercased() == "true"
        settings.usesLegacyTimeParser = self[Self.timeParserKey]?.lowercased() == "legacy"
        settings.chunksBase64 = self[Self.base64Key]?.lowercased() != "false"
        for key in PinnedSetting.defaults.keys { settings.pinned[key] = self[key]?.lowercased() }
        settings.usesProgramServers = self[Self.kafkaServersKey]?.lowercased() == "program"
        // `check` has accepted the value.
        settings.eventTimeAhead = self[Self.timeAheadKey].flatMap {
            try? milliseconds(in: $0, for: Self.timeAheadKey)
        }
        settings.timeZone =
            (try? SparkZones.rules(named: self[Self.timeZoneKey] ?? ""))?.name ?? "UTC"
        return settings
    }

    mutating func set(_ key: String, to value: String) throws(SparkError) {
        guard !ignored.contains(key) else {
            return messages.append("millrace: warning: \(key) has been removed, and is ignored")
        }

        try Self.check(key, value)
        values[key] = value
        if implied.isEmpty, ["spark.jars.packages", "spark.jars"].contains(key),
            let package = Self.packageBeforeSpark4(in: value)
        {
            let isOfSpark2 = package.contains(
                /_2\.1[01](\D|$)|spark-(sql|streaming|avro)[a-z\d-]*_2\.12[:-]2\./)
            implied = KnownSettings.earlierDefaults[isOfSpark2 ? 2 : 3] ?? [:]
            messages.append(
                "millrace: note: \(package) is for Spark 2 or 3, so \(Self.ansiKey) defaults to "
                    + "false")
        }
        if key.hasPrefix("spark.sql."), !KnownSettings.contains(key),
            value != KnownSettings.defaultValue(of: key)
        {
            messages.append(
                "millrace: warning: \(key) is unknown to Millrace and has no effect; remove it, or "
                    + "check its spelling")
        }
    }

    /// The first Maven package or jar in a list that was built for Spark 2 or 3. Spark 4 has only
    /// Scala 2.13.
    private static func packageBeforeSpark4(in list: String) -> String? {
        let version = /_2\.1[012]\b|\bspark-[a-z\d-]+_2\.13[:-]3\.|runtime-3\.\d_2\.13/
            .wordBoundaryKind(.simple)
        // A jar's URL can contain a password.
        return list.split(separator: ",").compactMap { $0.split(separator: "/").last }
            .first { $0.contains(version) }.map { $0.prefix { $0 != "?" }.filter { $0 != " " } }
    }

    /// Restores the default of one setting, or of all.
    mutating func reset(_ key: String?) {
        values = values.filter { key == nil ? $0.key == "spark.app.name" : $0.key != key }
    }

    private static func check(_ key: String, _ value: String) throws(SparkError) {
        func invalid(_ condition: String, _ advice: String) -> SparkError {
            SparkError(
                .illegalArgument,
                "[INVALID_CONF_VALUE.\(condition)] '\(value)' is not a valid value of \(key); "
                    + advice)
        }
        let word = value.lowercased()
        if let step = removed[key] {
            throw SparkError(.illegalArgument, "\(key) has been removed: \(step)")
        } else if let required = KnownSettings.fixed[key] {
            guard word != required.lowercased() else { return }
            throw .unsupported("\(key)=\(value)", instead: "remove it or set it to \(required)")
        } else if key == timeParserKey {
            guard word != "legacy", word != "corrected" else { return }
            throw .unsupported("\(key)=\(value)", instead: "set it to CORRECTED or LEGACY")
        } else if key.hasPrefix("spark.sql.legacy."), word == "true" || word == "legacy" {
            guard key != charsetsKey else { return }
            throw .unsupported("\(key)=\(value)", instead: "remove it to get Spark 4's behavior")
        } else if key == timeZoneKey, (try? SparkZones.rules(named: value)) == nil {
            throw invalid("TIME_ZONE", "use a name such as Europe/Paris, or an offset")
        } else if key == standbysKey {
            guard Int(value).map((0...8).contains) != true else { return }
            throw invalid("OUT_OF_RANGE", "use a number from 0 to 8")
        } else if key == intervalKey {
            guard word != "auto", Int(value).map((0...60_000).contains) != true else { return }
            throw invalid("OUT_OF_RANGE", "use auto, or milliseconds from 0 to 60000")
        } else if key == timeAheadKey {
            _ = try milliseconds(in: value, for: key)
        } else if [StreamingSettings.renamedInputsKey, StreamingSettings.returnKey].contains(key) {
            guard Bool(word) != nil else { throw invalid("TYPE_MISMATCH", "use true or false") }
        } else if let valid = PinnedSetting(rawValue: key)?.validValues {
            guard !valid.contains(word) else { return }
            throw invalid("OUT_OF_RANGE", "use \(valid.joined(separator: " or "))")
        } else if key == SharedPaths.key {
            guard SharedPaths(checking: value) == nil else { return }
            throw invalid("OUT_OF_RANGE", "use absolute paths between commas, such as /mnt/data")
        } else if key == kafkaServersKey {
            guard word != "auto", word != "program" else { return }
            throw invalid("OUT_OF_RANGE", "use auto or program")
        } else if key.hasPrefix("spark.millrace."), key != statePackagesKey,
            key != StreamingSettings.watermarkResetKey
        {
            var resources = ResourceSettings()
            let known = try ResourceSettings.Key(named: key)
            guard !resources.set(known, to: word) else { return }
            throw invalid("OUT_OF_RANGE", "use \(known.validValues)")
        } else if Bool(KnownSettings.defaults[key] ?? "") != nil, Bool(word) == nil {
            throw invalid("TYPE_MISMATCH", "use true or false")
        } else if Int(KnownSettings.defaults[key] ?? "") != nil, Int(value) == nil, word != "auto" {
            throw invalid("TYPE_MISMATCH", "use an integer")
        }
    }

    // MARK: The Config call

    mutating func respond(
        to operation: ProtoMessage<Proto.ConfigRequest.Operation>
    ) throws(SparkError) -> MessageWriter<Proto.ConfigResponse> {
        typealias Request = Proto.ConfigRequest
        let choice = try operation.choice()
        var pairs: [(key: String, value: String?)] = []
        switch choice.field {
        case .set:
            for (key, value) in try choice.body(as: Request.Set.self).pairs(.pairs) {
                try set(key, to: value)
            }
        case .get:
            pairs = choice.body(as: Request.Get.self).strings(.keys).map { ($0, self[$0]) }
            if let key = pairs.first(where: { $0.value == nil })?.key {
                throw SparkError(
                    .runtime, "[SQL_CONF_NOT_FOUND] \(key) is not set; pass a default to conf.get")
            }
        case .getOption:
            pairs = choice.body(as: Request.GetOption.self).strings(.keys).map { ($0, self[$0]) }
        case .getWithDefault:
            let request = choice.body(as: Request.GetWithDefault.self)
            pairs = try request.messages(.pairs, as: Proto.KeyValue.self).map { pair in
                let key = pair.string(.key) ?? ""
                return (key, values[key] ?? pair.string(.value))
            }
        case .getAll:
            let prefix = choice.body(as: Request.GetAll.self).string(.prefix) ?? ""
            pairs = values.filter { $0.key.hasPrefix(prefix) }.sorted { $0.key < $1.key }
                .map { (String($0.key.dropFirst(prefix.count)), $0.value) }
        case .unset: for key in choice.body(as: Request.Unset.self).strings(.keys) { reset(key) }
        case .isModifiable:
            pairs = choice.body(as: Request.IsModifiable.self).strings(.keys).map {
                let isKnown =
                    KnownSettings.defaults[$0] != nil || ResourceSettings.Key(rawValue: $0) != nil
                return ($0, String(isKnown && KnownSettings.fixed[$0] == nil))
            }
        case nil: throw SparkError(.illegalArgument, "the Config request has no known operation")
        }
        return MessageWriter { response in
            for (key, value) in pairs {
                response.add(.pairs, as: Proto.KeyValue.self) {
                    $0.add(.key, string: key)
                    if let value { $0.add(.value, string: value) }
                }
            }
        }
    }
}
