package import Operations

/// The query parameters of a read, or the JSON body fields of a write.
///
/// Accessors return nil for a parameter that is absent or JSON null. A value of the wrong type is
/// an error (400) that names the parameter but never quotes the value.
package struct Parameters: Sendable {
    /// The longest string that the Kafka protocol can carry.
    private static let textBytesMax = Int(Int16.max)

    private let values: [String: JSONValue]

    package init(_ values: [String: JSONValue] = [:]) { self.values = values }

    /// The value as it was sent. Query parameters are always `.text`.
    package func json(_ name: String) -> JSONValue? {
        if case .null = values[name] { nil } else { values[name] }
    }

    /// A string. A JSON number or boolean is returned as its text.
    package func text(_ name: String) throws(OperationError) -> String? {
        guard let value = json(name) else { return nil }
        guard let text = Self.text(of: value) else { throw Self.invalid(name, "a string") }
        try Self.checkLength(text, name)
        return text
    }

    /// A string that must be present and not empty.
    package func required(_ name: String) throws(OperationError) -> String {
        guard let text = try text(name), !text.isEmpty else {
            throw OperationError("the parameter \(name) is required", .invalid)
        }
        return text
    }

    package func integer(
        _ name: String, in range: ClosedRange<Int>
    ) throws(OperationError) -> Int? {
        guard let value = json(name) else { return nil }
        guard let number = Self.text(of: value).flatMap({ Int($0) }), range.contains(number) else {
            throw Self.invalid(name, "an integer from \(range.lowerBound) to \(range.upperBound)")
        }
        return number
    }

    /// A boolean; false if it is absent.
    package func flag(_ name: String) throws(OperationError) -> Bool {
        switch json(name).map(Self.text(of:)) {
        case nil, "false": false
        case "true": true
        default: throw Self.invalid(name, "true or false")
        }
    }

    /// A list of strings, or a single string; empty if it is absent.
    package func list(_ name: String) throws(OperationError) -> [String] {
        guard let value = json(name) else { return [] }
        let elements = if case .list(let elements) = value { elements } else { [value] }
        let texts = elements.compactMap(Self.text(of:))
        guard texts.count == elements.count else { throw Self.invalid(name, "a list of strings") }
        for text in texts { try Self.checkLength(text, name) }
        return texts
    }

    /// Settings, given as `{"key":"value"}`, `["key=value"]` or `"key=value"`; empty if absent.
    package func pairs(_ name: String) throws(OperationError) -> [(key: String, value: String)] {
        let error = Self.invalid(name, "an object of strings or a list of KEY=VALUE")
        var pairs: [(key: String, value: String)] = []
        if case .object(let members) = json(name) {
            for (key, value) in members {
                guard !key.isEmpty, let text = Self.text(of: value) else { throw error }
                try Self.checkLength(key, name)
                try Self.checkLength(text, name)
                pairs.append((key, text))
            }
            return pairs
        }
        for text in try list(name) {
            let parts = text.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false)
            guard parts.count == 2, !parts[0].isEmpty else { throw error }
            pairs.append((String(parts[0]), String(parts[1])))
        }
        return pairs
    }

    private static func text(of value: JSONValue) -> String? {
        switch value {
        case .text(let text): text
        case .integer, .number, .raw, .boolean: value.text(indented: false)
        case .null, .list, .object: nil
        }
    }

    private static func checkLength(_ text: String, _ name: String) throws(OperationError) {
        guard text.utf8.count > textBytesMax else { return }
        throw invalid(name, "at most \(textBytesMax) bytes long, not \(text.utf8.count)")
    }

    private static func invalid(_ name: String, _ expected: String) -> OperationError {
        OperationError("the parameter \(name) must be \(expected)", .invalid)
    }
}
