internal import MillraceBase
package import OperationsCore

/// A column of a table.
package struct Column: Sendable {
    var title: String
    /// Shown with `-o wide` only.
    var isWide = false
    /// Numbers stand at the right.
    var alignsRight = false

    package init(_ title: String, wide: Bool = false, right: Bool = false) {
        (self.title, isWide, alignsRight) = (title, wide, right)
    }
}

/// A result: rows for people, a document for programs.
package struct Listing {
    package var columns: [Column]
    package var rows: [[String]]
    package var json: JSONValue

    package init(columns: [Column], rows: [[String]], json: JSONValue) {
        (self.columns, self.rows, self.json) = (columns, rows, json)
    }

    /// The table, ready to print; unknown values are `-`.
    package func table(wide: Bool, headers: Bool) -> String {
        let shown = columns.indices.filter { wide || !columns[$0].isWide }
        var lines = rows.map { row in
            shown.map { row[$0].isEmpty ? "-" : row[$0].escapedForDisplay() }
        }
        if headers { lines.insert(shown.map { columns[$0].title.escapedForDisplay() }, at: 0) }
        let widths = shown.indices.map { place in lines.map { $0[place].displayWidth }.max() ?? 0 }
        return lines.map { line in
            var text = ""
            for place in line.indices {
                let gap = widths[place] - line[place].displayWidth
                let padding = String(repeating: " ", count: gap)
                let isLast = place == line.count - 1
                if columns[shown[place]].alignsRight {
                    text += padding + line[place]
                } else {
                    text += line[place] + (isLast ? "" : padding)
                }
                if !isLast { text += "  " }
            }
            return text + "\n"
        }.joined()
    }
}
