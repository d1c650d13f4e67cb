internal import MillraceBase
internal import MillraceConfig

/// A key and value from a file, an environment variable or a flag, before validation.
package struct GivenSetting: Sendable {
    package var key: String
    package var value: String
    /// The source, for messages: `server.properties:3`, or the variable or flag.
    package var origin: String
    /// Whether the previous line sets a secret. This line may then be the rest of that secret.
    var followsSecret = false
    /// The value before config providers were applied.
    var written: String?
    /// The text that replaced each placeholder. Messages must not quote it.
    var replacements: [(placeholder: String, value: String)] = []

    /// Reads a properties file and adds a warning for each duplicate key.
    package static func all(
        in file: (name: String, text: String)?, warnings: inout [String]
    ) throws(ConfigError) -> [GivenSetting] {
        guard let file else { return [] }
        let properties: [Property]
        do {
            properties = try PropertiesFile.parse(file.text)
        } catch {
            throw ConfigError("\(file.name): \(error)")
        }
        var settings: [GivenSetting] = []
        var lines: [String: Int] = [:]
        var followsSecret = false
        for property in properties {
            let setting = GivenSetting(
                key: property.key, value: property.value, origin: "\(file.name):\(property.line)",
                followsSecret: followsSecret)
            let name = ListenerKey(property.key)
            if let earlier = lines.updateValue(property.line, forKey: name.description) {
                warnings.append(
                    "\(file.name): \(setting.printableKey) is set on lines \(earlier) and "
                        + "\(property.line); line \(property.line) applies")
            }
            // A secret can be wrapped over several lines.
            followsSecret =
                followsSecret && !property.key.contains(".")
                || ConfigTable.broker[name.name]?.isSensitive == true
                || RemovedKeys.sensitiveNames.contains(name.name)
                || name.name == "sasl.password"
                || SecretText.isKeyMaterial(property.value)
            settings.append(setting)
        }
        return settings
    }

    /// Reads the `key=value` arguments of `--override`.
    package static func all(overrides: [String]) throws(ConfigError) -> [GivenSetting] {
        var settings: [GivenSetting] = []
        for text in overrides {
            guard let mark = text.firstIndex(of: "="), mark > text.startIndex else {
                throw ConfigError("--override requires KEY=VALUE, but got \(SecretText.name(text))")
            }
            let key = String(text[..<mark]).trimmed
            settings.append(
                GivenSetting(
                    key: key, value: String(text[text.index(after: mark)...]),
                    origin: "--override \(SecretText.name(key))"))
        }
        return settings
    }

    /// The key, or a placeholder if the text may be part of a password or private key.
    package var printableKey: String {
        let name = ListenerKey(key).name
        let isMistyped = name.contains(".") && ConfigTable.broker.nearestName(to: name) != nil
        // A line without a value is more often a wrapped secret than a setting.
        let isSuspect = followsSecret || value.isEmpty && !key.contains(".")
        return isSuspect && !isMistyped ? SecretText.placeholder : SecretText.name(key)
    }

    /// The error for a key that `table` does not have.
    package func unknown(in table: ConfigTable) -> ConfigError {
        let shown = printableKey
        var hint = table.nearestName(to: ListenerKey(key).name).map { "; did you mean \($0)?" }
        if hint == nil, shown == SecretText.placeholder {
            hint =
                "; write each setting as key=value, and end a line with \\ to continue its value"
        }
        return ConfigError("\(origin): unknown setting \(shown)\(hint ?? "")")
    }

    /// Validates the value. Errors never quote a password or private key.
    package func parsed(as row: ConfigKey, warnings: inout [String]) throws(ConfigError)
        -> ConfigValue
    {
        let hasComment = !row.isSensitive && (value.contains(" #") || value.contains("\t#"))
        let advice = "a # after a value does not start a comment: move the comment to its own line"
        let parsed: ConfigValue
        do throws(ConfigError) {
            try SecretText.check(value, of: row)
            parsed = try row.parse(value)
        } catch {
            guard replacements.isEmpty else { throw invalidProvidedValue(of: row) }
            var hint = hasComment ? "; \(advice)" : ""
            if ConfigProviders.hasUsualPlaceholder(value) {
                hint = "; \(ConfigProviders.undeclaredAdvice)"
            }
            throw ConfigError("\(origin): \(error)\(hint)")
        }
        if hasComment { warnings.append("\(origin): \(key): \(advice)") }
        return parsed
    }

    private func invalidProvidedValue(of row: ConfigKey) -> ConfigError {
        let source = replacements.map(\.placeholder).joined(separator: ", ")
        return ConfigError(
            "\(origin): \(key): the value from \(source) is not valid (not shown): expected "
                + "type \(row.type.rawValue)\(row.valid == "-" ? "" : ", \(row.valid)")")
    }
}
