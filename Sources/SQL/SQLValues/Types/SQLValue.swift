/// One value, for literals and for code that is not on a hot path. Its `SQLType` is known from the
/// context and says what the number or the bytes mean.
package enum SQLValue: Hashable, Sendable {
    case null
    case integer(Int64)
    case real(Double)
    case decimal(Int128)
    case bytes([UInt8])
    /// The fields of a ROW, the elements of an ARRAY, or a MAP's keys and values in turn.
    case list([SQLValue])

    package static func boolean(_ value: Bool) -> SQLValue { .integer(value ? 1 : 0) }
    package static func string(_ text: String) -> SQLValue { .bytes(Array(text.utf8)) }

    package var integerValue: Int64? { if case .integer(let value) = self { value } else { nil } }

    package var stringValue: String? {
        if case .bytes(let bytes) = self { String(decoding: bytes, as: UTF8.self) } else { nil }
    }
}
