internal import MillraceBase
package import MillraceStreams
package import SQLConnectors
internal import SQLLanguage
package import SparkWire

extension ConnectorOptions {
    /// Checks the options of `declared`, and warns of unknown ones.
    package func read(_ declared: OptionTable, _ cluster: SparkCluster) throws(SparkError)
        -> OptionValues
    {
        let names = declared.options.flatMap(\.spark)
        let known = (names + declared.ignoredInSpark + ["checkpointLocation", "queryName"])
            .map { $0.lowercased() }
        for key in all.keys.sorted()
        where !known.contains(where: { $0.hasSuffix(".") ? key.hasPrefix($0) : key == $0 }) {
            let nearest = ScriptError.nearest(to: key, among: names.map { $0.lowercased() })
            let advice = names.first { $0.lowercased() == nearest }.map { "; did you mean \($0)?" }
            // The value is omitted, because it can be a password.
            cluster.warn(
                "the \(format) option '\(key.escapedForDisplay())' is ignored: it is unknown"
                    + (advice ?? ""))
        }
        var values = OptionValues()
        for entry in declared.options where !entry.spark.isEmpty {
            let name = name(of: entry)
            guard let text = self[name], !text.isEmpty || entry.example == nil else {
                if let example = entry.example { throw missing(name, example: example) }
                values.texts[entry] = entry.fallback
                continue
            }
            switch entry.kind {
            case .text: values.texts[entry] = text
            case .flag: values.texts[entry] = "\(try flag(name))"
            case .number: values.texts[entry] = try number(entry).map { "\($0)" }
            case .choice(let choices):
                guard let choice = choices.first(where: { $0.lowercased() == text.lowercased() })
                else { throw invalid(name, "one of \(choices.joined(separator: ", "))") }
                values.texts[entry] = choice
            case .secret:
                if let match = text.wholeMatch(of: /\$\{secret:([^}]*)\}/) {
                    // Fails early if it is missing. The connector reads it again for each login.
                    _ = try SparkSecrets.resolve(text)
                    values.secrets[entry] = Secret(String(match.1))
                } else {
                    values.secrets[entry] = Secret("option-\(name)")
                    values.inlineSecrets["option-\(name)"] = try SparkSecrets.resolve(text)
                }
            }
        }
        return values
    }

    /// The value that the program has given for a numeric option.
    package func number(_ entry: ConnectorOption) throws(SparkError) -> Int? {
        guard case .number(let range) = entry.kind else { return nil }
        return try number(name(of: entry), in: range)
    }

    /// The name under which the program has given an option, or else its usual name.
    package func name(of entry: ConnectorOption) -> String {
        entry.spark.first { self[$0] != nil } ?? entry.spark.first ?? ""
    }
}

extension OptionValues {
    /// Looks up a secret for a `ConnectorContext`, which then hides the value in its messages.
    @Sendable package func value(of secret: Secret) throws -> String? {
        try inlineSecrets[secret.name]
            ?? SecretFiles(directory: environmentVariable("MILLRACE_SECRETS_DIR")).value(of: secret)
    }
}
