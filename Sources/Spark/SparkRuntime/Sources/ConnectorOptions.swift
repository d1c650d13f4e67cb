internal import MillraceBase
internal import MillraceStreams
package import SQLLanguage
package import SparkWire

/// The options of a source or a sink. Names are given as in Spark's documentation.
package struct ConnectorOptions {
    package let format: String
    /// With keys in lower case.
    package let all: [String: String]

    package init(_ format: String, _ options: [String: String]) {
        self.format = format
        all = options
    }

    package init(_ format: String, of table: TableDefinition) {
        let pairs = table.options.filter { $0.key != "connector" }.map { ($0.key, $0.value) }
        self.init(format, Dictionary(pairs) { $1 })
    }

    package subscript(name: String) -> String? { all[name.lowercased()] }

    package func number(_ name: String, in range: ClosedRange<Int>) throws(SparkError) -> Int? {
        guard let text = self[name] else { return nil }
        if let number = Int(text), range.contains(number) { return number }
        let bounds =
            range.upperBound == .max
            ? "of at least \(range.lowerBound)" : "from \(range.lowerBound) to \(range.upperBound)"
        throw invalid(name, "an integer \(bounds)")
    }

    package func flag(_ name: String) throws(SparkError) -> Bool {
        guard let value = Bool(self[name]?.lowercased() ?? "false") else {
            throw invalid(name, "true or false")
        }
        return value
    }

    package func invalid(_ name: String, _ expected: String) -> SparkError {
        SparkError(
            .illegalArgument,
            "the \(format) option \(name) must be \(expected), not '\(self[name] ?? "")'")
    }

    package func missing(_ name: String, example: String) -> SparkError {
        SparkError(
            .analysis,
            "the format '\(format)' requires the option \(name); add for example "
                + ".option(\"\(name)\", \"\(example)\")")
    }
}

/// The files in the directory of `--secrets-dir`, or the secrets that a worker gives its job.
package enum SparkSecrets {
    /// Where the user creates secrets.
    package static var place: String? {
        SecretFiles(directory: environmentVariable("MILLRACE_SECRETS_DIR")).place
    }

    /// Replaces each `${secret:NAME}` with the secret's value.
    /// - Parameters:
    ///   - didRead: Gets each value.
    ///   - encode: Returns the text that stands for a value.
    package static func resolve(
        _ text: String, didRead: (String) -> Void = { _ in }, encode: ((String) -> String)? = nil
    ) throws(SparkError) -> String {
        let files = SecretFiles(directory: environmentVariable("MILLRACE_SECRETS_DIR"))
        do {
            return try text.replacing(/\$\{secret:([^}]*)\}/) { match in
                let secret = Secret(String(match.1))
                guard let value = try files.value(of: secret) else {
                    let place = files.place ?? "a directory, and pass that with --secrets-dir"
                    throw ConnectorError(
                        "\(secret) does not exist; create a file named \(secret.name) in \(place)")
                }
                didRead(value)
                return encode?(value) ?? value
            }
        } catch { throw SparkError(.illegalArgument, "\(error)") }
    }
}
