internal import MillraceBase
internal import MillraceClient
internal import Settings

/// The settings of worker.properties and `--override`, each checked on its own.
struct WorkerFile {
    /// Settings of a Kafka Connect worker, whose file has the same name.
    private static let connectPrefixes = [
        "key.converter", "value.converter", "header.converter", "plugin.", "offset.storage.",
        "offset.flush.", "config.storage.", "status.storage.", "rest.", "group.id",
    ]

    private(set) var values: [String: ConfigValue] = [:]
    /// The settings for `ClientSecurity`.
    private(set) var security: [String: String] = [:]
    private(set) var warnings: [String] = []
    private(set) var redaction = Redaction()

    /// - Throws: the problems of all settings.
    init(
        _ file: (name: String, text: String)?, overrides: [String], environment: [String: String]
    ) throws(ConfigError) {
        var given = try GivenSetting.all(in: file, warnings: &warnings)
        given += try GivenSetting.all(overrides: overrides)
        let provided = ProvidedSettings(given, environment: environment, warnings: &warnings)
        var problems = provided.problems
        for entry in provided.entries where problems.count <= ConfigError.problemsMax {
            do throws(ConfigError) {
                if let problem = entry.problem { throw ConfigError(problem) }
                try read(entry.setting)
            } catch {
                problems.append(error.description)
            }
        }
        problems += ClientProperties(security).unsupported
        for (key, value) in values.sorted(by: { $0.key < $1.key }) where !value.text.isEmpty {
            do throws(ConfigError) { try Self.check(value.text, of: key) } catch {
                problems.append(redaction.applied(to: error.description))
            }
        }
        guard problems.isEmpty else { throw ConfigError(problems: problems) }
    }

    private mutating func read(_ setting: GivenSetting) throws(ConfigError) {
        let concernsSecurity = ClientProperties.concernsSecurity(setting.key)
        if let row = WorkerKeys.table[setting.key] {
            values[setting.key] = try setting.parsed(as: row, warnings: &warnings)
            if !row.isSensitive { redaction.add(setting) }
        } else {
            // `ClientSecurity` takes or refuses the remaining names of Kafka and librdkafka.
            let isKnown =
                ClientProperties.knows(setting.key) || ConfigTable.broker[setting.key] != nil
            guard concernsSecurity, isKnown else { throw Self.unknown(setting) }
        }
        if concernsSecurity { security[setting.key] = setting.value }
    }

    private static func unknown(_ setting: GivenSetting) -> ConfigError {
        let start = "\(setting.origin): \(setting.printableKey)"
        if setting.key.hasPrefix("zookeeper.") || setting.key == "metadata.broker.list" {
            return ConfigError("\(start) was removed from Kafka: use bootstrap.servers instead")
        }
        if connectPrefixes.contains(where: setting.key.hasPrefix) {
            return ConfigError(
                "\(start) is a setting of Kafka Connect, but this worker runs only Millrace "
                    + "jobs: remove it")
        }
        return setting.unknown(in: WorkerKeys.table)
    }

    private static func check(_ text: String, of key: String) throws(ConfigError) {
        if key == "millrace.worker.name" { try WorkerSettings.check(name: text) }
        if key.hasSuffix(".listener") { _ = try WorkerSettings.address(text, of: key) }
        if key.hasSuffix(".file") || key.hasSuffix(".dir") {
            _ = try PathSyntax.check(text, key: key)
        }
        guard key == "bootstrap.servers" else { return }
        do throws(BootstrapServers.UnknownScheme) { _ = try BootstrapServers(text) } catch {
            throw ConfigError("bootstrap.servers: \(error)")
        }
    }
}
