internal import MillraceStreams
internal import SQLLanguage

/// Reads the `WITH` options of a table, and finds those that nothing has asked for.
final class TableOptions {
    let table: TableDefinition
    private(set) var warnings: [String] = []
    private var known: [String] = []
    /// Flink's tuning options. An entry that ends with a dot is a prefix.
    private var ignored = ["scan.parallelism", "sink.parallelism", "scan.watermark."]
    /// The first required option that is missing. A misspelled key is the likelier cause.
    private var missing: String?

    init(_ table: TableDefinition) { self.table = table }

    /// The option with one of these keys.
    func option(_ keys: [String]) -> SQLOption? {
        known += keys
        return table.options.last { keys.contains($0.key) }
    }

    func text(_ keys: String...) throws(ScriptError) -> String? {
        guard let option = option(keys) else { return nil }
        guard Self.secretName(in: option.value) == nil else {
            throw ScriptError(
                "'\(option.key)' cannot be a secret; only passwords and access keys can",
                at: option.position)
        }
        return option.value
    }

    /// Notes a required option that is absent, for `finish`.
    func require<Value>(_ value: Value?, _ example: String) -> Value? {
        if value == nil { missing = missing ?? example }
        return value
    }

    /// An error at an option, or at the table if it does not have the option.
    func error(_ key: String, _ message: String) -> ScriptError {
        ScriptError(message, at: option([key])?.position ?? table.name.position)
    }

    /// One of `values`, whatever its letter case.
    func choice(_ key: String, _ values: [String]) throws(ScriptError) -> String? {
        guard let text = try text(key) else { return nil }
        if let value = values.first(where: { $0.lowercased() == text.lowercased() }) {
            return value
        }
        throw .unknown("'\(key)' value", text, among: values, at: option([key])?.position)
    }

    func flag(_ key: String) throws(ScriptError) -> Bool? {
        try choice(key, ["true", "false"]).map { $0 == "true" }
    }

    func number(_ key: String, in range: ClosedRange<Int>) throws(ScriptError) -> Int? {
        guard let text = try text(key) else { return nil }
        if let number = Int(text), range.contains(number) { return number }
        throw error(
            key, "'\(key)' must be from \(range.lowerBound) to \(range.upperBound), not '\(text)'")
    }

    func duration(_ key: String) throws(ScriptError) -> Duration? {
        guard let option = option([key]) else { return nil }
        return .milliseconds(try QuerySettings.milliseconds(in: option))
    }

    /// A size such as `128 MB`, of at most 1 GB.
    func byteCount(_ key: String) throws(ScriptError) -> Int? {
        guard let text = try text(key)?.lowercased().filter({ $0 != " " }) else { return nil }
        let digits = text.prefix(while: \.isNumber)
        let units = ["": 0, "b": 0, "k": 10, "kb": 10, "m": 20, "mb": 20, "g": 30, "gb": 30]
        guard let number = Int(digits), let shift = units[String(text.dropFirst(digits.count))],
            (1...1 << (30 - shift)).contains(number)
        else { throw error(key, "'\(key)' takes a size of at most '1 GB', such as '128 MB'") }
        return number << shift
    }

    /// One ASCII character. `\t` is a tab, and `\u0001` or `\001` the character with that code.
    func character(_ key: String) throws(ScriptError) -> UInt8? {
        guard let text = try text(key) else { return nil }
        if text == "\\t" { return 0x09 }
        var byte = text.utf8.count == 1 ? text.utf8.first : nil
        if text.hasPrefix("\\u"), text.count == 6 {
            byte = UInt8(text.dropFirst(2), radix: 16)
        } else if text.hasPrefix("\\"), text.count == 4 {
            byte = UInt8(text.dropFirst(), radix: 8)
        }
        if let byte, byte < 0x80, byte != 0x0A, byte != 0x0D { return byte }
        throw error(
            key, "'\(key)' must be one ASCII character, '\\t' for a tab, or a code like '\\u0001'")
    }

    /// Items between semicolons, without the spaces around them.
    func list(_ key: String) throws(ScriptError) -> [String]? {
        try text(key)?.split(separator: ";", omittingEmptySubsequences: false).map {
            String($0.drop { $0 == " " }.reversed().drop { $0 == " " }.reversed())
        }
    }

    /// A password or key. The errors do not show the value.
    func secret(_ key: String) throws(ScriptError) -> Secret? {
        guard let value = option([key])?.value else { return nil }
        guard let name = Self.secretName(in: value), !name.isEmpty, !name.contains("/") else {
            throw error(
                key,
                "'\(key)' must not be written in the script; write '${secret:NAME}', and put the "
                    + "value in the file NAME of the secrets directory")
        }
        return Secret(name)
    }

    private static func secretName(in value: String) -> String? {
        let prefix = "${secret:"
        guard value.hasPrefix(prefix), value.hasSuffix("}") else { return nil }
        return String(value.dropFirst(prefix.count).dropLast())
    }

    func ignore(_ keys: [String]) { ignored += keys }

    func warn(_ text: String) { warnings.append(text) }

    /// Refuses one of Flink's options that would change results.
    func refuse(_ key: String, _ advice: String) throws(ScriptError) {
        guard let option = table.options.first(where: { $0.key == key }) else { return }
        throw ScriptError("the option '\(key)' is not supported; \(advice)", at: option.position)
    }

    /// Warns of tuning options.
    /// - Throws: for an unknown or a missing option.
    func finish() throws(ScriptError) {
        for option in table.options where !known.contains(option.key) {
            let key = option.key
            guard ignored.contains(where: { $0.hasSuffix(".") ? key.hasPrefix($0) : key == $0 })
            else {
                var names = Set(known)
                // The options of a format are unknown until the format is given.
                if missing != nil, ScriptError.nearest(to: key, among: known) == nil { continue }
                let tuning = ignored.filter { !$0.hasSuffix(".") }
                if ScriptError.nearest(to: key, among: tuning) != nil { names.formUnion(tuning) }
                throw .unknown("option", key, among: names.sorted(), at: option.position)
            }
            // A submitted script is stored in a topic.
            let isCredential = ["password", "jaas.config", "secret", "keystore.key", "user.info"]
                .contains { key.lowercased().hasSuffix($0) }
            guard !isCredential else {
                throw ScriptError(
                    "remove the option '\(key)': a script must not contain credentials. A query "
                        + "uses the login of the command, and a job that of its worker",
                    at: option.position)
            }
            warn("the option '\(key)' of table '\(table.name.text)' has no effect")
        }
        guard let missing else { return }
        throw ScriptError(
            "table '\(table.name.text)' requires an option such as \(missing)",
            at: table.name.position)
    }
}
