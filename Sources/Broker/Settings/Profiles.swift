internal import MillraceConfig

/// The connection profiles of the command line: `NAME.bootstrap.server=…` in profiles.properties.
package struct Profiles: Sendable {
    package static let keys = [
        "bootstrap.server", "ca", "cert", "key", "tls", "command.config", "key.password.file",
        "sasl.user", "sasl.password.file", "sasl.mechanism", "sasl.token.file",
    ]

    /// Values by profile name and key. `tls` is `true` or `false`, in lower case.
    package private(set) var values: [String: [String: String]] = [:]
    /// Problems that do not stop a command.
    package private(set) var warnings: [String] = []
    /// Invalid values by profile name. They stop only the commands that use that profile.
    package private(set) var errors: [String: ConfigError] = [:]

    package init(file: (name: String, text: String)) throws(ConfigError) {
        var problems: [String] = []
        var invalid: [String: [String]] = [:]
        for setting in try GivenSetting.all(in: file, warnings: &warnings)
        where problems.count <= ProblemList.limit {
            guard let key = Self.keys.first(where: { setting.key.hasSuffix("." + $0) }) else {
                let message =
                    "\(setting.origin): \(setting.printableKey) is not a profile setting: use "
                    + Self.keys.map { "NAME.\($0)" }.joined(separator: ", ")
                // Earlier releases skipped headings and comments in other styles.
                let isSetting = setting.key.contains(".") || Self.keys.contains(setting.key)
                if isSetting, !setting.value.isEmpty {
                    problems.append(message + Self.hint(for: setting.key))
                } else {
                    warnings.append(message + "; comments start with #")
                }
                continue
            }
            let name = String(setting.key.dropLast(key.count + 1))
            var value = setting.value
            if SecretText.isKeyMaterial(value) {
                problems.append(
                    "\(setting.origin): \(setting.key) contains a key or certificate (not shown): "
                        + "save it in a file and give the file's path")
                continue
            }
            if ConfigProviders.hasUsualPlaceholder(value) {
                warnings.append(
                    "\(setting.origin): \(setting.key) has a ${…} placeholder, which a profile "
                        + "uses literally: put it in the file that NAME.command.config names")
            }
            if key == "tls" {
                value = value.lowercased()
                if value != "true", value != "false" {
                    invalid[name, default: []].append(
                        "\(setting.origin): \(setting.key) must be true or false, not "
                            + "'\(setting.value)'")
                }
            }
            values[name, default: [:]][key] = value.isEmpty ? nil : value
        }
        guard problems.isEmpty else {
            throw ConfigError(problems: problems + invalid.values.joined().sorted())
        }
        errors = invalid.mapValues(ConfigError.init(problems:))
    }

    private static func hint(for key: String) -> String {
        let isOfKafka = ["ssl.", "sasl.jaas", "security.protocol", "config.providers"]
            .contains { key.contains($0) }
        return isOfKafka ? "; put Kafka's settings in the file that NAME.command.config names" : ""
    }
}
