internal import MillraceStreams
internal import SQLValues

/// Writes a struct as one CSV row by the rules of `to_csv`.
final class SparkCSVEncoder {
    private let syntax: CSVSyntax
    private let values: SparkValueFormatter
    private let shapes: ValueShapes
    private let root: ValueShape.Pointer
    private let constants = Arena()
    private let separator: Bytes
    private let null: Bytes
    private let empty: Bytes
    private let quotesAll: Bool
    private let escapesQuotes: Bool
    /// Whether no number can need quotes.
    private let hasPlainNumbers: Bool
    private let text = ValueWriter()

    init(_ type: SQLType, options: SparkFormatOptions, zone: ZoneRules) {
        syntax = CSVSyntax(options, isWritten: true)
        values = SparkValueFormatter(options, zone: zone)
        shapes = ValueShapes(type)
        root = shapes.root
        separator = syntax.separator.withUnsafeBufferPointer(constants.copy)
        null = syntax.null.withUnsafeBufferPointer(constants.copy)
        empty = syntax.empty.withUnsafeBufferPointer(constants.copy)
        quotesAll = options.flag("quoteAll")
        escapesQuotes = options.flag("escapeQuotes", default: true)
        hasPlainNumbers =
            !quotesAll
            && ![separator.first, syntax.quote].contains { byte in
                "0123456789+-.ENaInfity".utf8.contains { $0 == byte }
            }
    }

    func encode(_ content: Bytes, to out: ValueWriter) throws {
        var offset = 0
        for index in 0..<root.pointee.partCount {
            guard let value = TypedValue(at: offset, in: content) else { return }
            offset &+= value.bytes.count
            if index > 0 { out.append(raw: separator) }

            let field = root.pointee.parts + index
            let kind = field.pointee.type.kind
            if hasPlainNumbers, !value.isNull,
                kind == .integer || kind == .float || kind == .double || kind == .decimal
            {
                try values.append(value, field, to: out)
                continue
            }

            var cell = value.content ?? null
            if kind != .string {
                text.reset()
                try append(value, field)
                cell = text.bytes
            }

            cell = syntax.trimming(cell, atStart: syntax.trimsStart)
            if cell.isEmpty, !value.isNull, !quotesAll {
                out.append(raw: empty)
            } else if let quote = syntax.quote, needsQuotes(cell, quote, isFirst: index == 0) {
                append(quoted: cell, quote, to: out)
            } else {
                out.append(raw: cell)
            }
        }
    }

    @inline(__always)
    private func needsQuotes(_ cell: Bytes, _ quote: UInt8, isFirst: Bool) -> Bool {
        if quotesAll || isFirst && cell.first == UInt8(ascii: "#") { return true }

        let other = escapesQuotes ? quote : 0x0A
        var rest = cell
        while case let found = rest.firstLineEnd(or: separator[0], or: other),
            found < rest.count
        {
            rest = Bytes(rebasing: rest[found...])
            if rest[0] != separator[0] || rest.starts(with: separator) { return true }
            if rest[0] == 0x0A || rest[0] == 0x0D || escapesQuotes && rest[0] == quote {
                return true
            }
            rest = Bytes(rebasing: rest[1...])
        }
        return false
    }

    private func append(quoted cell: Bytes, _ quote: UInt8, to out: ValueWriter) {
        out.append(byte: quote)
        var rest = cell
        while let escape = syntax.escape,
            case let found = rest.firstPosition(of: quote, or: escape), found < rest.count
        {
            out.append(raw: Bytes(rebasing: rest[..<found]))
            out.append(byte: escape)
            out.append(byte: rest[found])
            rest = Bytes(rebasing: rest[(found + 1)...])
        }
        out.append(raw: rest)
        out.append(byte: quote)
    }

    @inline(__always)
    private func append(_ value: TypedValue, _ shape: ValueShape.Pointer) throws {
        guard !value.isNull else { return text.append(raw: null) }
        guard shape.pointee.type.isNested else { return try values.append(value, shape, to: text) }
        try append(nested: value.content ?? .empty, shape)
    }

    private func append(nested content: Bytes, _ shape: ValueShape.Pointer) throws {
        let kind = shape.pointee.type.kind
        text.append(ascii: kind == .array ? "[" : "{")

        var offset = 0
        var index = 0
        while let part = TypedValue(at: offset, in: content) {
            if index > 0 {
                text.append(text: kind == .map && index % 2 == 1 ? " ->" : ",")
                if !part.isNull || !null.isEmpty { text.append(ascii: " ") }
            }
            try append(part, shape.pointee.parts + index % shape.pointee.partCount)
            offset += part.bytes.count
            index += 1
        }
        text.append(ascii: kind == .array ? "]" : "}")
    }
}
