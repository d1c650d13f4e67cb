package import MillraceStreams
package import SQLValues

/// Converts the values of one column to and from plain text, as in a CSV field.
package final class FieldText {
    private let type: ScalarType
    private let (delimiter, nullLiteral): (UInt8, [UInt8])
    /// Row 0 of each column holds one part of a ROW or an ARRAY.
    private let parts: [(text: FieldText, column: Column)]
    private let writer = ValueWriter()

    /// - Parameter type: the parts of a ROW or an ARRAY must not be nested themselves.
    package init(_ type: SQLType, format: RowFormat = RowFormat(.csv)) {
        (self.type, delimiter) = (ScalarType(type), format.elementDelimiter)
        nullLiteral = Array(format.nullLiteral.utf8)
        parts = type.partTypes.map { (FieldText($0, format: format), Column($0)) }
    }

    /// Appends the text of a value. NULL is the null literal.
    package func append(_ column: Column, at row: Int, to out: ValueWriter) {
        guard !column.nulls[row] else {
            return nullLiteral.withUnsafeBufferPointer { out.append(raw: $0) }
        }
        switch column.storage {
        case .integer: type.append(integer: column.integers[row], separator: 0x20, to: out)
        case .real: type.append(real: column.reals[row], to: out)
        case .decimal: type.append(decimal: column.decimals[row], to: out)
        case .bytes where type.kind == .string: out.append(raw: column.strings[row])
        case .bytes where type.kind == .bytes: Base64.append(column.strings[row], to: out)
        case .bytes:
            var (reader, index) = (ValueReader(column.strings[row]), 0)
            while !reader.isAtEnd {
                if index > 0 { out.append(byte: delimiter) }
                let part = parts[index % parts.count]
                reader.read(into: part.column, at: 0, borrows: true)
                part.text.append(part.column, at: 0, to: out)
                index += 1
            }
        }
    }

    func isNullLiteral(_ text: Bytes) -> Bool { text.isEmpty || text.elementsEqual(nullLiteral) }

    /// Sets a row from a field's text.
    /// - Returns: false if the text is not a value of the type.
    package func parse(_ text: Bytes, into column: Column, at row: Int) -> Bool {
        if type.kind == .string {
            guard text.isWellFormedUTF8 else { return false }
            column.set(row, copying: text)
            return true
        }
        if type.kind != .array, type.kind != .bytes, ScalarType.trimmed(text).isEmpty {
            column.nulls[row] = true
            return true
        }
        guard type.isNested else { return type.parse(text, into: column, at: row) }
        let items =
            text.isEmpty ? [] : text.split(separator: delimiter, omittingEmptySubsequences: false)
        guard type.kind == .array || items.count == parts.count else { return false }
        writer.reset()
        for (index, item) in items.enumerated() {
            let (part, item) = (parts[index % parts.count], Bytes(rebasing: item))
            part.column.arena.reset()
            part.column.nulls[0] = true
            guard isNullLiteral(item) || part.text.parse(item, into: part.column, at: 0) else {
                return false
            }
            writer.append(part.column, at: 0)
        }
        column.set(row, copying: writer.bytes)
        return true
    }
}
