internal import MillraceBase
package import SQLEngine
package import SQLLanguage

/// Aligns cells in columns. Numbers are aligned to the right.
package struct TextTable {
    /// A longer cell is shown in full, but does not widen its column.
    private static let widthMax = 80

    private let titles: [String]
    private let isNumeric: [Bool]
    private var widths: [Int]

    package init(_ fields: [SQLField]) {
        titles = fields.map { $0.name.escapedForDisplay() }
        isNumeric = fields.map(\.type.isNumeric)
        widths = titles.map(\.displayWidth)
    }

    /// Widens the columns for these rows.
    package mutating func fit(_ rows: [[String]]) {
        for row in rows {
            for (index, cell) in row.enumerated() {
                widths[index] = max(widths[index], min(cell.displayWidth, Self.widthMax))
            }
        }
    }

    package var header: [String] {
        [line(titles), line(widths.map { String(repeating: "-", count: $0) })]
    }

    package func line(_ cells: [String]) -> String {
        var line = ""
        for (index, cell) in cells.enumerated() {
            let padding = String(repeating: " ", count: max(widths[index] - cell.displayWidth, 0))
            if index > 0 { line += "  " }
            line += isNumeric[index] ? padding + cell : cell
            if !isNumeric[index], index < cells.count - 1 { line += padding }
        }
        return line
    }

    /// Shortens a line to a terminal's width.
    package static func truncate(_ line: String, to width: Int) -> String {
        guard line.displayWidth > width else { return line }
        var used = 0
        return line.prefix { character in
            used += String(character).displayWidth
            return used < width
        } + "…"
    }
}

/// Formats values for a text table.
package struct CellFormatter {
    private let encoder: JSONRowEncoder
    private let scratch = ValueWriter()

    package init(_ fields: [SQLField]) { encoder = JSONRowEncoder(fields) }

    package func cells(_ columns: [Column], at row: Int) -> [String] {
        columns.enumerated().map { index, column in
            guard !column.nulls[row] else { return "NULL" }
            guard column.type != .string else {
                return String(decoding: column.strings[row], as: UTF8.self).escapedForDisplay()
            }
            encoder.appendValue(index, of: column, at: row, to: scratch.reset())
            var bytes = Array(scratch.bytes)
            // Dates, timestamps, bytes and NaN are JSON strings without escapes.
            if bytes.first == UInt8(ascii: "\"") { bytes = bytes.dropFirst().dropLast() }
            if column.type.isTimestamp, let index = bytes.firstIndex(of: UInt8(ascii: "T")) {
                bytes[index] = UInt8(ascii: " ")
            }
            return String(decoding: bytes, as: UTF8.self).escapedForDisplay()
        }
    }
}
