/// Why a text could not be read as the value that it should hold, or a value not be written.
public enum JSONError: Error, Sendable, Hashable, CustomStringConvertible {
    /// The text is no JSON.
    case malformed(byte: Int, reason: String)
    /// A field that the type needs is not there.
    case missing(path: String)
    /// A value is not what the type needs.
    case unfit(path: String, reason: String)
    /// A value cannot stand in JSON.
    case unwritable(path: String, reason: String)

    /// One line for people.
    public var description: String {
        switch self {
        case .malformed(let byte, let reason): "invalid JSON: \(reason) at byte \(byte)"
        case .missing(let path): "\(path) is missing"
        case .unfit("", let reason), .unwritable("", let reason): reason
        case .unfit(let path, let reason), .unwritable(let path, let reason): "\(path): \(reason)"
        }
    }

    /// The same error with its path as text, if it is one of those that `Codable` types throw;
    /// what else they throw is left as it is.
    @usableFromInline static func explained(_ error: any Error) -> any Error {
        guard let error = error as? DecodingError else { return error }
        switch error {
        case .keyNotFound(let key, let context):
            return JSONError.missing(path: text(of: context.codingPath + [key]))
        case .typeMismatch(_, let context), .valueNotFound(_, let context),
            .dataCorrupted(let context):
            return JSONError.unfit(
                path: text(of: context.codingPath), reason: context.debugDescription)
        @unknown default: return error
        }
    }

    /// `stops[2].name`
    static func text(of path: [any CodingKey]) -> String {
        path.reduce(into: "") { text, key in
            if let index = key.intValue {
                text += "[\(index)]"
            } else {
                text += text.isEmpty ? key.stringValue : "." + key.stringValue
            }
        }
    }
}

/// A step on the way to a value.
enum JSONStep: CodingKey {
    case name(String)
    case index(Int)

    init(stringValue: String) { self = .name(stringValue) }
    init(intValue: Int) { self = .index(intValue) }

    var stringValue: String {
        switch self {
        case .name(let name): name
        case .index(let index): "\(index)"
        }
    }
    var intValue: Int? {
        switch self {
        case .name: nil
        case .index(let index): index
        }
    }
}

/// The types that `Codable` asks its coders for: each is one JSON value.
protocol JSONScalar: Codable {
    static func read(_ tape: JSONTape, _ value: Int, in parent: Int) throws -> Self
    func write(to output: JSONOutput) throws
}

extension JSONScalar where Self: FixedWidthInteger {
    @inline(__always)
    static func read(_ tape: JSONTape, _ value: Int, in parent: Int) throws -> Self {
        try tape.integer(value, in: parent)
    }
    @inline(__always) func write(to output: JSONOutput) { output.integer(self) }
}

extension Int: JSONScalar {}
extension Int8: JSONScalar {}
extension Int16: JSONScalar {}
extension Int32: JSONScalar {}
extension Int64: JSONScalar {}
extension Int128: JSONScalar {}
extension UInt: JSONScalar {}
extension UInt8: JSONScalar {}
extension UInt16: JSONScalar {}
extension UInt32: JSONScalar {}
extension UInt64: JSONScalar {}
extension UInt128: JSONScalar {}

extension Bool: JSONScalar {
    static func read(_ tape: JSONTape, _ value: Int, in parent: Int) throws -> Bool {
        switch tape.entry(value).kind {
        case .yes: true
        case .no: false
        default: throw tape.mismatch(Bool.self, "expected true or false", value, in: parent)
        }
    }
    func write(to output: JSONOutput) { output.bool(self) }
}

extension String: JSONScalar {
    static func read(_ tape: JSONTape, _ value: Int, in parent: Int) throws -> String {
        let entry = tape.entry(value)
        guard entry.kind == .string else {
            throw tape.mismatch(String.self, "expected a string", value, in: parent)
        }
        guard entry.scale == 0 else {
            throw tape.invalid(
                "the string has invalid UTF-8 or an unpaired surrogate", value, in: parent)
        }
        return tape.string(entry)
    }
    func write(to output: JSONOutput) { output.string(self) }
}

extension Double: JSONScalar {
    static func read(_ tape: JSONTape, _ value: Int, in parent: Int) throws -> Double {
        guard let number = tape.double(tape.entry(value)) else {
            throw tape.mismatch(Double.self, "expected a number", value, in: parent)
        }
        return number
    }
    func write(to output: JSONOutput) throws { try output.double(self) }
}

extension Float: JSONScalar {
    static func read(_ tape: JSONTape, _ value: Int, in parent: Int) throws -> Float {
        guard let number = tape.float(tape.entry(value)) else {
            throw tape.mismatch(Float.self, "expected a number", value, in: parent)
        }
        return number
    }
    func write(to output: JSONOutput) throws { try output.float(self) }
}
