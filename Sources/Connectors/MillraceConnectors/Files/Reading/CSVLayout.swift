internal import MillraceStreams

/// How the start of a CSV file differs from what a reader with fixed options expects. It is found
/// by the search that a job and SQL use for the header.
package enum CSVLayout {
    /// Another character separates the values.
    case separator(Character)
    /// These lines precede the header.
    case title(lines: Int)

    /// - Parameters:
    ///   - columns: Nil if they are taken from the first line.
    ///   - separator: The one that the reader uses.
    package init?(
        _ head: UnsafeBufferPointer<UInt8>, columns: [String]?, hasHeader: Bool, separator: UInt8,
        comment: UInt8?
    ) {
        var text = head
        while text.first.map({ $0.endsLine || $0 == comment }) == true {
            text = text.part(text.afterLineEnding(at: text.lineEnd()), text.count)
        }

        var scanner = CSVScanner(CSVReadOptions())
        scanner.separator = separator
        let first = text.part(0, text.lineEnd())
        _ = scanner.scan(first)
        guard !first.isEmpty, !scanner.isMalformed else { return nil }
        let isOneField = scanner.count == 1
        guard scanner.filledCount(in: first) < max(columns?.count ?? 0, 2) else { return nil }

        if hasHeader, let lines = Self.titleLines(in: text, columns: columns, &scanner) {
            self = .title(lines: lines)
            return
        }

        // Without names, the search takes the separator that gives the most fields.
        let options = CSVReadOptions(hasHeader: false)
        guard isOneField,
            let found = try? CSVHeaderSearch(Self.schema([]), options).best(in: text, &scanner),
            found.separator != separator, first.contains(found.separator)
        else { return nil }
        self = .separator(Character(Unicode.Scalar(found.separator)))
    }

    private static func schema(_ columns: [String]) -> RowSchema {
        RowSchema(columns: columns.map { .init($0, .string, isOptional: true) })
    }

    /// The header names most of the columns. Without columns, it is the first line with several
    /// fields, none of which is empty or starts with a digit.
    private static func titleLines(
        in text: TextBytes, columns: [String]?, _ scanner: inout CSVScanner
    ) -> Int? {
        if let columns {
            let options = CSVReadOptions(separator: Character(Unicode.Scalar(scanner.separator)))
            let header = try? CSVHeaderSearch(schema(columns), options).best(in: text, &scanner)
            guard let header, header.start > 0, 2 * header.matchCount > columns.count else {
                return nil
            }
            return header.lines - 1
        }

        var start = 0
        for number in 0..<CSVHeaderSearch.linesMax where start < text.count {
            let line = text.part(start, text.lineEnd(from: start))
            start = text.afterLineEnding(at: start + line.count)
            _ = scanner.scan(line)
            guard scanner.filledCount(in: line) > 1 else { continue }

            for index in 0..<scanner.count
            where scanner.text(index, in: line).first?.isDecimalDigit != false {
                return nil
            }
            return number
        }
        return nil
    }
}
