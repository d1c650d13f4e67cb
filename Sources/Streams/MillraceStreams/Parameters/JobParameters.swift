/// The values given to a job with `--param key=value`. Read them in `build`.
///
/// ```swift
/// let gap = try job.parameters.duration("gap", default: .minutes(30))
/// let topic = try job.parameters.string("topic")
/// ```
///
/// A parameter without a default is required. A key that was given but never read is an error,
/// so a misspelled key stops the job before it starts.
public final class JobParameters {
    private let values: [String: String]
    /// The keys that the job has read, in order of first use.
    private var readKeys: [String] = []

    package init(_ values: [String: String] = [:]) { self.values = values }

    /// Whether the key was given with a non-empty value. Use it for parameters that are optional
    /// and have no default.
    public func contains(_ key: String) -> Bool { lookUp(key)?.isEmpty == false }

    /// Returns the value as it was given, which may be empty.
    public func string(_ key: String, default fallback: String? = nil) throws(ParameterError)
        -> String
    {
        try value(key, default: fallback, expected: "text") { $0 }
    }

    /// Returns a decimal integer within `range`.
    public func int(
        _ key: String, default fallback: Int? = nil, in range: ClosedRange<Int> = .min ... .max
    ) throws(ParameterError) -> Int {
        var expected = "an integer"
        if range.upperBound < .max {
            expected += " from \(range.lowerBound) to \(range.upperBound)"
        } else if range.lowerBound > .min {
            expected += " of at least \(range.lowerBound)"
        }
        return try value(key, default: fallback, expected: expected) { text in
            Int(text).flatMap { range.contains($0) ? $0 : nil }
        }
    }

    /// Returns a finite number, within `range` if there is one.
    public func double(
        _ key: String, default fallback: Double? = nil, in range: ClosedRange<Double>? = nil
    ) throws(ParameterError) -> Double {
        let bounds = range.map { " from \($0.lowerBound) to \($0.upperBound)" } ?? ""
        return try value(key, default: fallback, expected: "a finite number" + bounds) { text in
            Double(text).flatMap { $0.isFinite && range?.contains($0) != false ? $0 : nil }
        }
    }

    /// Returns `true` or `false`.
    public func bool(_ key: String, default fallback: Bool? = nil) throws(ParameterError) -> Bool {
        try value(key, default: fallback, expected: "true or false") { Bool($0) }
    }

    /// Returns a duration: a non-negative integer followed by `ms`, `s`, `m`, `h` or `d`.
    public func duration(_ key: String, default fallback: Duration? = nil) throws(ParameterError)
        -> Duration
    {
        try value(
            key, default: fallback,
            expected: "an integer with the unit ms, s, m, h or d, such as 30s (at most 36500d)",
            parse: Self.parseDuration)
    }

    /// Returns one of `choices`.
    public func choice(_ key: String, of choices: [String], default fallback: String? = nil)
        throws(ParameterError) -> String
    {
        let expected = "one of " + choices.joined(separator: ", ")
        return try value(key, default: fallback, expected: expected) {
            choices.contains($0) ? $0 : nil
        }
    }

    /// Returns the case of an enum that has the value as its raw value.
    public func choice<Choice: CaseIterable & RawRepresentable<String>>(
        _ key: String, as type: Choice.Type = Choice.self, default fallback: Choice? = nil
    ) throws(ParameterError) -> Choice {
        let expected = "one of " + Choice.allCases.map(\.rawValue).joined(separator: ", ")
        return try value(key, default: fallback, expected: expected, parse: Choice.init(rawValue:))
    }

    /// Returns a value of any other type.
    /// - Parameters:
    ///   - expected: Completes "must be …" in the error message.
    ///   - parse: Returns nil for an invalid value.
    public func value<Value>(
        _ key: String, default fallback: Value? = nil, expected: String,
        parse: (String) -> Value?
    ) throws(ParameterError) -> Value {
        guard let text = lookUp(key) else {
            if let fallback { return fallback }
            throw ParameterError(
                key: key,
                description: "parameter '\(key)' is required; pass --param \(key)=VALUE, "
                    + "where VALUE is \(expected)")
        }
        guard let value = parse(text) else {
            throw ParameterError(
                key: key, description: "parameter '\(key)' must be \(expected), not '\(text)'")
        }
        return value
    }

    /// Throws if a key was given that the job has not read. Call it after `build`.
    package func requireAllRead() throws(ParameterError) {
        guard let key = values.keys.filter({ !readKeys.contains($0) }).min() else { return }
        let known =
            readKeys.isEmpty
            ? "this job takes no parameters"
            : "this job takes " + readKeys.joined(separator: ", ")
        throw ParameterError(key: key, description: "unknown parameter '\(key)'; \(known)")
    }

    private func lookUp(_ key: String) -> String? {
        if !readKeys.contains(key) { readKeys.append(key) }
        return values[key]
    }

    private static func parseDuration(_ text: String) -> Duration? {
        let day: Int64 = 86_400_000
        let units: [Substring: Int64] = ["ms": 1, "s": 1000, "m": 60_000, "h": 3_600_000, "d": day]
        if text == "0" { return .zero }
        let digits = text.prefix { $0.isASCII && $0.isNumber }
        // The limit keeps sums of times and durations within 64 bits, even in nanoseconds.
        guard let count = Int64(digits), let unit = units[text[digits.endIndex...]],
            count <= 36_500 * day / unit
        else { return nil }
        return .milliseconds(count * unit)
    }
}

/// A job parameter is missing, invalid or unknown.
public struct ParameterError: Error, Hashable, CustomStringConvertible {
    /// The parameter's key.
    public let key: String
    /// The problem, with the parameter's key.
    public let description: String
}
