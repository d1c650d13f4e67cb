internal import MillraceBase

/// What server.properties, the environment and the flags say together: the static settings of a
/// node, checked key by key. The file is overridden by the environment, both by flags.
package struct ServerConfig: Sendable {
    /// What was given, by key; what was not is the table's default.
    package internal(set) var explicit: [String: ConfigValue] = [:]
    /// What was given as `listener.name.NAME.key`, by listener in lower case.
    package internal(set) var ofListeners: [String: [String: ConfigValue]] = [:]
    /// Lines to log at the start.
    package internal(set) var warnings: [String] = []
    /// The warning about `KAFKA_` variables, if there is one. It can explain a missing setting.
    package private(set) var kafkaVariablesWarning: String?
    /// The variable `CLUSTER_ID` of Kafka's images. It applies only to an empty directory.
    package private(set) var containerClusterID: String?
    /// One message for each setting that was rejected.
    package internal(set) var problems: [String] = []
    /// The settings that the problems concern.
    var rejectedKeys: Set<String> = []
    /// The settings, other than passwords, whose values come from a config provider.
    var providedKeys: Set<String> = []
    package internal(set) var redaction = Redaction()

    /// Reads all sources.
    /// - Parameters:
    ///   - file: the file's name, for messages, and its text; nil for none.
    ///   - overrides: `key=value` of the flags.
    /// - Throws: `ConfigError`: the source and line, what is wrong, and the nearest name.
    package init(
        file: (name: String, text: String)? = nil, environment: [String: String] = [:],
        overrides: [String] = []
    ) throws(ConfigError) {
        try self.init(collectingProblemsOf: file, environment: environment, overrides: overrides)
        guard problems.isEmpty else { throw ConfigError(problems: problems) }
    }

    /// Reads all sources like the other initializer, but leaves invalid settings in `problems`.
    /// - Throws: if the file or an override has invalid syntax.
    package init(
        collectingProblemsOf file: (name: String, text: String)?, environment: [String: String],
        overrides: [String]
    ) throws(ConfigError) {
        var given = try GivenSetting.all(in: file, warnings: &warnings)
        given += Self.settings(in: environment, warnings: &warnings, problems: &problems)
        given += try GivenSetting.all(overrides: overrides)
        read(given, environment: environment)
        if let id = environment["CLUSTER_ID"]?.trimmed, !id.isEmpty { containerClusterID = id }
        do throws(ConfigError) {
            let ignored = [try ignoredKafkaVariables(in: environment), Self.jaasFile(environment)]
                .compactMap { $0 }
            if !ignored.isEmpty { kafkaVariablesWarning = ignored.joined(separator: "; ") }
        } catch {
            problems.append(error.description)
        }
        if let kafkaVariablesWarning { warnings.append(kafkaVariablesWarning) }
        checkValues()
    }

    /// Every key that was given, with its listener prefix and its value, sorted by key.
    package var given: [(key: String, value: ConfigValue)] {
        var all = explicit
        for (listener, values) in ofListeners {
            for (name, value) in values { all["\(ListenerKey.prefix)\(listener).\(name)"] = value }
        }
        return all.sorted { $0.key < $1.key }
    }

    /// The static value of a setting: what was given, else the default; nil where there is none.
    package func value(_ name: String) -> ConfigValue? {
        explicit[name] ?? Self.defaults[name]
    }

    /// Read once: a node asks for them with each topic that changes.
    private static let defaults: [String: ConfigValue] = {
        var values: [String: ConfigValue] = [:]
        for key in ConfigTable.broker.keys {
            // A default is right by the table's test; an empty text of a list is the empty list.
            values[key.name] = key.defaultValue.flatMap { try? key.parse($0) }
        }
        return values
    }()

    /// The same for one listener, whose own settings come first.
    package func value(_ name: String, listener: String) -> ConfigValue? {
        ofListeners[listener.lowercased()]?[name]
            ?? (requiresPrefix(name, listener: listener) ? nil : value(name))
    }

    package func integer(_ name: String) -> Int64? {
        if case .integer(let value)? = value(name) { return value }
        return nil
    }

    package func boolean(_ name: String) -> Bool {
        if case .boolean(true)? = value(name) { return true }
        return false
    }

    package func list(_ name: String) -> [String] {
        if case .list(let values)? = value(name) { return values }
        return []
    }

    package func text(_ name: String) -> String? {
        if case .text(let text)? = value(name) { return text }
        return nil
    }

    /// An integer that has a default.
    package func int(_ name: String) -> Int {
        guard let value = integer(name) else {
            preconditionFailure("\(name) is an integer with a default")
        }
        return Int(value)
    }
}
