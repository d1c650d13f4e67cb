internal import MillraceConfig

/// Applies the config providers of a node or worker to its settings.
package struct ProvidedSettings {
    /// A setting and the outcome of resolving its placeholders.
    package struct Entry {
        package var setting: GivenSetting
        /// Why the value still has a placeholder.
        package var failure: String?

        package var problem: String? {
            failure.map { "\(setting.origin): \(setting.printableKey): \($0)" }
        }
    }

    /// All settings except those of the form `config.providers.NAME.…`, in their order.
    package private(set) var entries: [Entry] = []
    /// Invalid settings of the providers themselves.
    package private(set) var problems: [String] = []

    package init(_ given: [GivenSetting], environment: [String: String], warnings: inout [String]) {
        let last = Dictionary(given.enumerated().map { ($1.key, $0) }, uniquingKeysWith: { $1 })
        var providers = ConfigProviders(
            last.mapValues { given[$0].value }, environment: environment)
        func located(_ finding: (key: String, message: String)) -> String {
            last[finding.key].map { "\(given[$0].origin): \(finding.message)" } ?? finding.message
        }
        problems = providers.problems.map(located)
        warnings += providers.warnings.map(located)
        for (index, setting) in given.enumerated() {
            var entry = Entry(setting: setting)
            if ConfigProviders.isProviderKey(setting.key) {
                if setting.key == ConfigProviders.listKey { entries.append(entry) }
                continue
            }
            if providers.isUndeclared(in: setting.value) {
                let advice = ConfigProviders.undeclaredAdvice
                warnings.append("\(setting.origin): \(setting.printableKey): \(advice)")
            }
            do throws(ConfigProviders.Failure) {
                let resolution = try providers.resolve(setting.value)
                entry.setting.value = resolution.text
                entry.setting.replacements = resolution.replacements
                entry.setting.written = setting.value
            } catch {
                // A value that a later one overrides does not have to resolve.
                guard last[setting.key] == index else { continue }
                entry.failure = error.description
            }
            entries.append(entry)
        }
    }
}

/// Keeps the text that config providers supplied out of errors and warnings.
package struct Redaction: Sendable {
    /// Shorter values, such as a node id, would also match line numbers and ordinary words.
    private static let bytesMin = 4

    private var replacements: [(placeholder: String, value: String)] = []

    package init() {}

    /// Adds the provided text of a setting that messages may quote.
    package mutating func add(_ setting: GivenSetting) {
        for (placeholder, text) in setting.replacements {
            // Messages also quote single elements of a list.
            for value in Set([text] + ConfigKey.elements(of: text))
            where value.utf8.count >= Self.bytesMin {
                replacements.append((placeholder, value))
            }
        }
    }

    /// Puts the placeholders back.
    package func applied(to message: String) -> String {
        replacements.sorted { $0.value.utf8.count > $1.value.utf8.count }
            .reduce(message) { $0.replacing($1.value, with: $1.placeholder) }
    }
}
