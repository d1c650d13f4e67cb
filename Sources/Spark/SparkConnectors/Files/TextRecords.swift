internal import MillraceBase
internal import MillraceConnectors
internal import MillraceStreams
internal import SQLEngine

/// The records of a text, JSON or CSV file, with Spark's rules for blank lines, comments and
/// invalid characters.
final class TextRecords {
    /// Consecutive records.
    typealias Run = UnsafeBufferPointer<Bytes>

    private let splitter: RecordSplitter
    private let url: String
    private let encoding: TextEncoding
    /// Set if the splitter leaves the conversion to this reader.
    private let converter: TextConverter?
    /// Whether records are JSON or CSV. Plain text keeps blank lines, and bytes that are not UTF-8.
    private let isParsed: Bool
    private let comment: UInt8?
    /// Whether the file is one JSON document.
    private let isDocument: Bool
    /// Whether quotes can enclose the end of a line.
    private let hasMultilineValues: Bool
    private let warn: (String) -> Void
    private var hasInvalidText = false
    /// `number` counts the lines that start at this byte or later.
    private let firstByte: Int

    /// - Parameter lines: As in `RecordSplitter`.
    init(
        _ file: ListedFile, options: FileOptions, lines: Range<Int>? = nil,
        warn: @escaping (String) -> Void
    ) throws {
        let format = options.format
        url = file.url
        firstByte = lines?.lowerBound ?? 0
        self.warn = warn
        encoding = try options.encoding()
        converter = encoding.isSingleByte ? TextConverter(from: encoding) : nil
        isParsed = format != .text
        comment = format == .csv ? options["comment"]?.utf8.first : nil
        isDocument = format == .json && options.readsWholeFiles
        hasMultilineValues = format == .csv && options.flag("multiline")
        let framing = FileFraming(
            options.readsWholeFiles
                ? .endOfFile : options["linesep"].map { .bytes(Array($0.utf8)) } ?? .line,
            quoting: hasMultilineValues ? try options.records(isRead: true)?.quoting : nil,
            comment: comment)
        do {
            splitter = try RecordSplitter(
                file.entry, in: file.store, framing: framing, encoding: encoding, lines: lines)
        } catch is RecordSplitter.RecordTooLong { throw Self.tooLong("a record") }
    }

    /// Whether a reader can start anywhere after a head of this size. Any header is within it.
    static func hasDivisibleLines(_ file: ListedFile, options: FileOptions, head: Int) -> Bool {
        guard FileCompression(path: file.entry.path) == nil, !options.readsWholeFiles,
            let start = try? TextRecords(file, options: options, lines: 0..<head, warn: { _ in })
        else { return false }
        return start.detach(bytes: head, warn: { _ in })?.isBlank == false
            && start.splitter.hasPlainLines
    }

    private static func tooLong(_ record: String) -> BadFile {
        BadFile(
            "\(record) exceeds the limit of \(RecordSplitter.recordBytesMax >> 20) MiB; check the "
                + "options multiLine, quote and lineSep")
    }

    private init(_ piece: RecordSplitter, of other: TextRecords, warn: @escaping (String) -> Void) {
        splitter = piece
        url = other.url
        firstByte = other.firstByte
        encoding = other.encoding
        self.warn = warn
        converter = other.converter.map { _ in TextConverter(from: other.encoding) }
        isParsed = other.isParsed
        comment = other.comment
        isDocument = other.isDocument
        hasMultilineValues = other.hasMultilineValues
    }

    /// The number of the line, or with `multiLine` of the record, that `takeRecord` has.
    private(set) var number = 0
    /// Names that record in a message.
    var place: String { "record \(number)" + (firstByte == 0 ? "" : " after byte \(firstByte)") }
    var isFinished: Bool { splitter.isFinished }

    /// Passes the start of the text to `body`, before anything is read.
    func withHead(_ body: (Bytes) -> Void) { splitter.withHead(body) }

    /// Passes on the next records in their order.
    /// - Parameters:
    ///   - takeRun: Handles any number of leading records, and returns that number.
    ///   - takeRecord: Handles a record that `takeRun` has left, or that needed a conversion.
    /// - Returns: false at the end of the file.
    func read(
        upTo limit: Int, takeRun: (Run) -> Int, takeRecord: (Bytes) throws -> Void
    ) throws -> Bool {
        number = splitter.number
        do {
            return try splitter.read(upTo: limit) { try emit($0, takeRun, takeRecord) }
        } catch is RecordSplitter.RecordTooLong {
            number += 1
            throw Self.tooLong(place)
        }
    }

    /// As `RecordSplitter.detach`. Comments count as blank.
    func detach(
        bytes: Int, warn: @escaping (String) -> Void
    ) -> (records: TextRecords, isBlank: Bool)? {
        splitter.detach(bytes: bytes, isBlank: isSkipped).map {
            (TextRecords($0.records, of: self, warn: warn), $0.areBlank)
        }
    }

    private func isSkipped(_ record: Bytes) -> Bool {
        guard isParsed else { return false }
        let isBlank = hasMultilineValues ? record.isEmpty : record.allSatisfy { $0 <= 0x20 }
        return isBlank || record.first == comment
    }

    private func emit(
        _ records: Run, _ takeRun: (Run) -> Int, _ takeRecord: (Bytes) throws -> Void
    ) throws {
        guard let start = records.baseAddress else { return }
        var filter = RecordFilter()
        filter.requiresASCII = converter != nil
        filter.rejectsBlank = isParsed
        filter.rejectsCarriageReturn = hasMultilineValues
        filter.comment = comment
        let firstNumber = number + 1

        var index = 0
        // The records from `index` up to this one need no conversion.
        var plainEnd = 0
        while index < records.count {
            if index >= plainEnd, !isDocument {
                let rest = records.count - index
                plainEnd = index + filter.countPassing(Run(start: start + index, count: rest))
            }
            if index < plainEnd {
                index += takeRun(Run(start: start + index, count: plainEnd - index))
            }
            guard index < records.count else { break }

            number = firstNumber + index
            try index < plainEnd ? takeRecord(start[index]) : emit(start[index], takeRecord)
            index += 1
        }
    }

    private func emit(_ record: Bytes, _ body: (Bytes) throws -> Void) throws {
        if isSkipped(record) { return }
        var changed = converted(record)
        // As in Spark, only the file's own line ending becomes LF inside quotes.
        if hasMultilineValues, record.contains(0x0D), let ending = splitter.lineEnding {
            changed = (changed ?? Array(record)).replacing(ending, with: [0x0A])
        }
        guard let changed else { return try body(record) }
        try changed.withUnsafeBufferPointer(body)
    }

    /// The record in UTF-8; nil if it needs no change.
    private func converted(_ record: Bytes) -> [UInt8]? {
        guard record.reduce(0, |) >= 0x80 else { return nil }
        guard let text = converter?.converted(record) else { return repaired(record) }
        return text.withUnsafeBufferPointer(repaired) ?? text
    }

    /// The text with U+FFFD for invalid bytes; nil if it needs no change.
    private func repaired(_ text: Bytes) -> [UInt8]? {
        if text.isWellFormedUTF8 { return nil }

        let keepsBytes = !isParsed && encoding.isUTF8
        if !hasInvalidText {
            warn(
                "\(url) is not valid \(encoding.name), so characters are "
                    + "\(keepsBytes ? "misread" : "replaced"); set the option encoding of "
                    + "spark.read to its character set")
        }
        hasInvalidText = true
        return keepsBytes ? nil : Array(String(decoding: text, as: UTF8.self).utf8)
    }
}
