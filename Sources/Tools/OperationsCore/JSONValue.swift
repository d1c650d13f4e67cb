internal import MillraceBase

/// A JSON document that keeps the order of its keys and writes integers exactly.
package enum JSONValue: Sendable, ExpressibleByStringLiteral, ExpressibleByIntegerLiteral,
    ExpressibleByBooleanLiteral, ExpressibleByArrayLiteral
{
    case null
    case boolean(Bool)
    case integer(Int64)
    case number(Double)
    case text(String)
    /// Valid JSON on one line, written unchanged, so that its numbers keep every digit.
    case raw(String)
    case list([JSONValue])
    case object([(String, JSONValue)])

    package init(stringLiteral value: String) { self = .text(value) }
    package init(integerLiteral value: Int64) { self = .integer(value) }
    package init(booleanLiteral value: Bool) { self = .boolean(value) }
    package init(arrayLiteral elements: JSONValue...) { self = .list(elements) }
    package init(_ value: some BinaryInteger) { self = .integer(Int64(clamping: value)) }
    package init(_ value: Bool) { self = .boolean(value) }
    package init(_ value: String) { self = .text(value) }
    package init(_ value: String?) { self = value.map { .text($0) } ?? .null }
    package init(_ value: Int64?) { self = value.map { .integer($0) } ?? .null }
    package init(_ value: Int32?) { self = value.map { .integer(Int64($0)) } ?? .null }

    /// One document; on several lines if `indented`.
    package func text(indented: Bool) -> String {
        var text = ""
        write(into: &text, indent: indented ? 0 : nil)
        return text
    }

    private func write(into text: inout String, indent: Int?) {
        switch self {
        case .null: text += "null"
        case .boolean(let value): text += value ? "true" : "false"
        case .integer(let value): text += "\(value)"
        case .number(let value): text += value.isFinite ? "\(value)" : "null"
        case .raw(let json): text += json
        case .text(let value): text += value.jsonLiteral
        case .list(let elements):
            let isFlat = elements.allSatisfy { !$0.isNested }
            Self.write(
                elements.count, "[", "]", indent: isFlat ? nil : indent, flat: isFlat, &text
            ) { index, text, inner in
                elements[index].write(into: &text, indent: inner)
            }
        case .object(let members):
            Self.write(members.count, "{", "}", indent: indent, flat: indent == nil, &text) {
                index, text, inner in
                text += members[index].0.jsonLiteral + ": "
                members[index].1.write(into: &text, indent: inner)
            }
        }
    }

    private var isNested: Bool {
        switch self {
        case .list, .object: true
        default: false
        }
    }

    private static func write(
        _ count: Int, _ open: String, _ close: String, indent: Int?, flat: Bool,
        _ text: inout String, _ element: (Int, inout String, Int?) -> Void
    ) {
        text += open
        let inner = indent.map { $0 + 2 }
        for index in 0..<count {
            if index > 0 { text += flat || inner == nil ? ", " : "," }
            if let inner, !flat { text += "\n" + String(repeating: " ", count: inner) }
            element(index, &text, inner)
        }
        if count > 0, let indent, !flat { text += "\n" + String(repeating: " ", count: indent) }
        text += close
    }
}
