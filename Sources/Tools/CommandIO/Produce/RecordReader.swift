internal import Glibc
internal import MillraceBase
internal import MillraceClientCore

/// How the input of `millrace produce` is divided into records.
package enum RecordFraming: Equatable {
    /// Text lines that end in LF or CRLF.
    case lines
    /// Unchanged bytes between delimiters.
    case delimited([UInt8])
    /// One record per input.
    case wholeFiles

    /// Identifies a record for a message. `number` starts at 1 in each input.
    func location(_ number: Int, in name: String) -> String {
        switch self {
        case .lines: "\(name), line \(number)"
        case .delimited: "\(name), record \(number)"
        case .wholeFiles: name
        }
    }
}

/// Reads the records of one input.
struct RecordReader {
    /// The producer's buffer, less an allowance for headers and framing.
    private static let recordBytesMax = ProducerSettings().bufferBytes - (64 << 10)
    private static let byteOrderMark: [UInt8] = [0xEF, 0xBB, 0xBF]
    private static let carriageReturn: UInt8 = 0x0D

    private let descriptor: Int32
    private let name: String
    private let framing: RecordFraming
    private let delimiter: [UInt8]
    private let encoding: TextEncoding
    private let converter: TextConverter?
    /// Whether the next read starts a text that must be checked.
    private var checksStart: Bool
    private var chunk = [UInt8](repeating: 0, count: 256 << 10)
    private var buffer: [UInt8] = []
    /// Where the next record starts in `buffer`, and where the search for its end resumes.
    private var start = 0
    private var searched = 0
    private var isAtEnd = false
    private var count = 0

    /// - Parameter expectsNulBytes: disables the check that lines are text.
    init(
        _ descriptor: Int32, name: String, framing: RecordFraming, encoding: TextEncoding,
        expectsNulBytes: Bool
    ) {
        self.descriptor = descriptor
        self.name = name
        self.framing = framing
        switch framing {
        case .lines: delimiter = [0x0A]
        case .delimited(let bytes): delimiter = bytes
        case .wholeFiles: delimiter = []
        }
        self.encoding = encoding
        converter = encoding.isUTF8 ? nil : TextConverter(from: encoding)
        checksStart = framing == .lines && !expectsNulBytes
    }

    /// The next record, or nil at the end of the input.
    /// - Parameter beforeWaiting: called when the next read would block.
    mutating func next(
        beforeWaiting: () throws(CLIError) -> Void
    ) throws(CLIError) -> ArraySlice<UInt8>? {
        while true {
            let end = findDelimiter()
            guard (end ?? buffer.count) - start <= Self.recordBytesMax else {
                throw failure(
                    "the record exceeds the limit of \(Self.recordBytesMax) bytes"
                        + (framing == .wholeFiles ? "" : "; check --delimiter"))
            }
            if let end {
                let record = buffer[start..<end]
                start = end + delimiter.count
                searched = start
                return try finish(record, isTerminated: true)
            }
            if isAtEnd { return try remainder() }
            if framing != .wholeFiles, !hasInput { try beforeWaiting() }
            try fill()
        }
    }

    /// The bytes after the last delimiter, if they form a record.
    private mutating func remainder() throws(CLIError) -> ArraySlice<UInt8>? {
        let record = buffer[start...]
        start = buffer.count
        searched = buffer.count
        guard framing != .wholeFiles else {
            return count == 0 ? try finish(record, isTerminated: false) : nil
        }
        let isOnlyMark = framing == .lines && record.elementsEqual(Self.byteOrderMark)
        guard !record.isEmpty, !isOnlyMark else { return nil }
        if framing == .lines, count == 0, record.dropLast().contains(Self.carriageReturn) {
            Terminal.warning(
                "\(name) contains CR but no LF and is sent as one record; use -D '\\r' to split it")
        }
        return try finish(record, isTerminated: false)
    }

    private mutating func finish(
        _ record: ArraySlice<UInt8>, isTerminated: Bool
    ) throws(CLIError) -> ArraySlice<UInt8> {
        var record = record
        // Concatenated files have byte order marks after the first line too.
        if framing == .lines || converter != nil, record.starts(with: Self.byteOrderMark) {
            record = record.dropFirst(3)
        }
        if framing == .lines, isTerminated, record.last == Self.carriageReturn {
            record = record.dropLast()
        }
        if let converter, converter.failures > 0, record.contains(TextConverter.invalidByte) {
            throw failure("the text is not valid \(encoding.name); fix it, or change --encoding")
        }
        count += 1
        return record
    }

    private mutating func findDelimiter() -> Int? {
        guard let first = delimiter.first else { return nil }
        let limit = buffer.count - delimiter.count + 1
        while searched < limit {
            let from = searched
            let found = buffer.withUnsafeBytes { bytes -> Int? in
                guard let base = bytes.baseAddress,
                    let match = memchr(base + from, Int32(first), limit - from)
                else { return nil }
                return UnsafeRawPointer(match) - base
            }
            guard let found else {
                searched = limit
                break
            }
            if delimiter.count == 1 || buffer[found...].starts(with: delimiter) { return found }
            searched = found + 1
        }
        return nil
    }

    private var hasInput: Bool {
        var entry = pollfd(fd: descriptor, events: Int16(POLLIN), revents: 0)
        return poll(&entry, 1, 0) > 0
    }

    private mutating func fill() throws(CLIError) {
        buffer.removeFirst(start)
        searched = searched - start
        start = 0
        let capacity = chunk.count
        let length = read(descriptor, &chunk, capacity)
        guard length >= 0 else {
            if errno == EINTR { return }
            throw failure("read failed: \(errorText(errno))")
        }
        isAtEnd = length == 0
        if checksStart { try check(start: Array(chunk[..<min(length, 16)])) }
        checksStart = false
        guard let converter else { return buffer += chunk[..<length] }
        let bytes = chunk[..<length]
        bytes.withUnsafeBufferPointer { converter.convert($0, isLast: length == 0, into: &buffer) }
    }

    private func check(start: [UInt8]) throws(CLIError) {
        let alternative = "or use -D '\\n' to send the bytes unchanged"
        if let compression = FileCompression(head: start) {
            throw failure(
                "the input is compressed with \(compression.name); decompress it into a pipe, "
                    + alternative)
        }
        guard let name = encoding.advice(forHead: start) else { return }
        throw failure(
            "the input looks like \(name); convert it with --encoding \(name), \(alternative)")
    }

    /// An error in the record that is being read.
    private func failure(_ cause: String) -> CLIError {
        CLIError("\(framing.location(count + 1, in: name)): \(cause)")
    }
}
