internal import MillraceStreams

extension FileSyntax {
    /// JSON Lines whose values are objects.
    package static var jsonObjects: FileSyntax {
        FileSyntax(name: "JSON Lines") { JSONLinesParser(expectsObjects: true) }
    }

    /// CSV for a SQL table. Each row becomes a JSON object of strings.
    /// - Parameters:
    ///   - hasHeader: nil detects it in each file.
    ///   - skipsBadRows: a malformed row becomes invalid JSON instead of a bad record, so that the
    ///     lanes can count and skip it.
    package static func csv(
        columns: [String], _ options: CSVReadOptions, hasHeader: Bool?, comment: UInt8?,
        skipsBadRows: Bool
    ) -> FileSyntax {
        let schema = RowSchema(columns: columns.map { .init($0, .string, isOptional: true) })
        return FileSyntax(name: "CSV", problem: options.problem) {
            CSVTableParser(
                schema, options, hasHeader: hasHeader, comment: comment, skipsBadRows: skipsBadRows)
        }
    }
}

/// Reads CSV files by column name if they start with a header, and otherwise by position.
private final class CSVTableParser: FileParser {
    private let (named, positional): (CSVParser, CSVParser)
    private var current: CSVParser
    private let search: CSVHeaderSearch
    private let (hasHeader, skipsBadRows): (Bool?, Bool)
    private let (quote, comment): (UInt8?, UInt8?)
    private let invalidJSON = UnsafeMutableBufferPointer<UInt8>.allocate(capacity: 1)

    init(
        _ schema: RowSchema, _ options: CSVReadOptions, hasHeader: Bool?, comment: UInt8?,
        skipsBadRows: Bool
    ) {
        var options = options
        (options.skipLines, options.hasHeader) = (0, true)
        named = CSVParser(schema, options, keepsEmptyText: true)
        search = CSVHeaderSearch(schema, options)
        options.hasHeader = false
        positional = CSVParser(schema, options, keepsEmptyText: true)
        (self.hasHeader, self.comment, self.skipsBadRows) = (hasHeader, comment, skipsBadRows)
        (current, quote) = (positional, options.quote?.asciiValue)
        invalidJSON.initialize(repeating: UInt8(ascii: "!"))
    }

    deinit { invalidJSON.deallocate() }

    func begin(_ head: TextBytes, warn: (String) -> Void) throws -> (length: Int, lines: Int) {
        var (start, lines) = (0, 0)
        while start < head.count, head[start] == comment {
            (start, lines) = (head.afterLineEnding(at: head.lineEnd(from: start)), lines + 1)
        }
        let rest = head.part(start, head.count)
        current = hasHeader ?? startsWithHeader(rest) ? named : positional
        do {
            let header = try current.begin(rest) { warn(Self.cause(in: $0)) }
            return (start + header.length, lines + header.lines)
        } catch let fault as BadFile {
            throw BadFile(
                Self.cause(in: fault.text)
                    + "; fix the file, or set 'csv.field-delimiter' or 'csv.header'",
                line: fault.line.map { $0 + lines })
        }
    }

    /// Whether more than half of the table's columns, or of the first line's fields, match by name.
    private func startsWithHeader(_ head: TextBytes) -> Bool {
        var scanner = CSVScanner(quote: quote)
        guard let header = try? search.find(in: head, &scanner) else { return false }
        return 2 * header.matchCount > min(header.matches.count, header.names.count)
    }

    func scan(_ text: TextBytes) -> RecordExtent {
        isComment(text) ? RecordExtent(length: text.lineEnd()) : current.scan(text)
    }

    func parse(_ record: TextBytes) -> ParsedRecord {
        guard !isComment(record) else { return .blank }
        let parsed = current.parse(record)
        guard case .bad(let message) = parsed else { return parsed }
        if skipsBadRows { return .value(TextBytes(invalidJSON)) }
        return .bad(
            cause: Self.cause(in: message)
                + "; fix the row, or set 'csv.field-delimiter' or 'csv.ignore-parse-errors'")
    }

    private func isComment(_ text: TextBytes) -> Bool { comment != nil && text.first == comment }

    /// Removes the advice from a message, because it names the options of the Swift API.
    private static func cause(in message: String) -> String {
        let parts = message.split(separator: ";", omittingEmptySubsequences: false)
        return parts.count > 1 ? parts.dropLast().joined(separator: ";") : message
    }
}
