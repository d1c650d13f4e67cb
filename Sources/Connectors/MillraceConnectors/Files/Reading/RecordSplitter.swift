package import MillraceBase
internal import MillraceFormats

/// Reads a text file, or some of its lines, once, as records that other threads can parse.
/// `FileCursor` reads a file that may grow, from a checkpoint.
package final class RecordSplitter {
    package typealias Record = UnsafeBufferPointer<UInt8>
    /// The length of a record, without and with its ending.
    private typealias Extent = (length: Int, next: Int)

    /// Thrown if the record after `number` exceeds `recordBytesMax`.
    package struct RecordTooLong: Error {}

    package static let recordBytesMax = 256 << 20

    /// The number of the record that was read last, from 1.
    package private(set) var number = 0
    /// The file's first line ending, also if it is inside quotes. It is nil until one was read.
    package private(set) var lineEnding: [UInt8]?
    /// Nil in the result of `detach`, which has its records in `detached`.
    private let text: FileText?
    private var detached: (bytes: ArraySlice<UInt8>, extents: ArraySlice<Extent>) = ([], [])
    private let framing: FileFraming
    /// Why the window cannot grow. It is thrown after the records before it.
    private var failure: (any Error)?

    /// - Parameter lines: Selects the lines that start within these bytes. Beyond the file's start,
    ///   that requires `hasPlainLines`.
    package init(
        _ file: FileEntry, in store: any FileStore, framing: FileFraming, encoding: TextEncoding,
        lines: Range<Int>? = nil
    ) throws {
        self.framing = framing
        // The allocator reuses memory of this size. For a bucket, fewer requests matter more.
        let chunkBytes = store is LocalFileStore ? 2 << 20 : FileBytes.chunkBytes
        let range = try lines.map { try Self.wholeLines(from: $0, of: file, in: store) }
        text = FileText(
            try FileBytes(file, in: store, range: range, fetchBytes: chunkBytes), encoding)
    }

    /// The bytes of the lines that start within a range.
    private static func wholeLines(
        from range: Range<Int>, of file: FileEntry, in store: any FileStore
    ) throws -> Range<Int> {
        let size = Int(file.size)
        let framing = FileFraming(.line)
        func lineStart(from position: Int, before limit: Int) throws -> Int? {
            guard position > 0, position < size else { return min(position, size) }

            var probe = (position - 1..<size).prefix(16 << 10)
            while probe.lowerBound < limit {
                let line = try store.bytes(of: file, at: probe, readsAhead: false)
                    .withUnsafeBufferPointer {
                        framing.extent(in: $0, isAtEnd: probe.upperBound == size)
                    }
                if let line { return probe.lowerBound + line.length + line.endingLength }

                // The last byte can be the first half of CRLF.
                let count = min(2 * probe.count, FileBytes.chunkBytes)
                probe = (probe.upperBound - 1..<size).prefix(count)
            }
            return nil
        }

        let end = range.upperBound
        guard let first = try lineStart(from: range.lowerBound, before: end), first < end else {
            return size..<size
        }
        guard let next = try lineStart(from: end, before: end + recordBytesMax) else {
            throw RecordTooLong()
        }
        return first..<next
    }

    /// Whether each line ending in the file's own bytes ends a record. It is known after a read.
    package var hasPlainLines: Bool { framing.endsAtEveryLine && text?.origin != nil }

    private init(continuing other: RecordSplitter) {
        number = other.number
        text = nil
        framing = other.framing
        lineEnding = other.lineEnding
    }

    package var isFinished: Bool {
        text.map { $0.isAtEnd && $0.count == 0 } ?? detached.extents.isEmpty
    }

    /// Passes the start of the text to `body`, before anything is read.
    package func withHead(_ body: (Record) -> Void) {
        guard let text else { return }
        grow(text, after: 0)
        text.withWindow { body($0.part(0, min($0.count, FileText.lookahead))) }
    }

    /// Passes the next records to `body`. They are UTF-8, unless the encoding has single bytes.
    /// - Returns: false at the end of the file.
    package func read(
        upTo limit: Int, _ body: (UnsafeBufferPointer<Record>) throws -> Void
    ) throws -> Bool {
        guard let text else {
            let (bytes, extents) = detached
            let used = try bytes.withUnsafeBufferPointer {
                try pass(extents.prefix(limit), of: $0, to: body)
            }
            detached = (bytes.dropFirst(used), extents.dropFirst(limit))
            return !isFinished
        }

        var extents: [Extent] = []
        _ = frame(text, from: 0, before: .max, countMax: limit, into: &extents)
        let used = try text.withWindow { try pass(extents[...], of: $0, to: body) }
        text.skip(used)
        guard used == 0, !isFinished else { return !isFinished }
        guard text.count <= Self.recordBytesMax else { throw RecordTooLong() }
        if let failure { throw failure }
        grow(text, after: 0)
        return true
    }

    /// - Returns: the size of the records, with their endings.
    private func pass(
        _ extents: ArraySlice<Extent>, of window: Record,
        to body: (UnsafeBufferPointer<Record>) throws -> Void
    ) throws -> Int {
        let records = UnsafeMutablePointer<Record>.allocate(capacity: extents.count)
        defer { records.deallocate() }

        var offset = 0
        for (index, extent) in extents.enumerated() {
            (records + index).initialize(to: window.part(offset, offset + extent.length))
            offset += extent.next
        }
        number += extents.count
        try body(UnsafeBufferPointer(start: records, count: extents.count))
        return offset
    }

    /// Appends the window's whole records that start before `end`.
    /// - Returns: the position after them.
    private func frame(
        _ text: FileText, from start: Int, before end: Int, countMax: Int,
        into extents: inout [Extent]
    ) -> Int {
        let framing = framing
        let endsAtEveryLine = framing.endsAtEveryLine
        let isAtEnd = text.isAtEnd
        return text.withWindow { window in
            if lineEnding == nil, !endsAtEveryLine {
                let end = window.lineEnd()
                if end < window.count - (isAtEnd ? 0 : 1) {
                    lineEnding = Array(window[end..<window.afterLineEnding(at: end)])
                }
            }
            var position = start
            while position < min(window.count, end), extents.count < countMax {
                let rest = window.part(position, window.count)
                var length = endsAtEveryLine ? rest.lineEnd() : .max
                let next: Int
                if length < rest.count - 1 {
                    next = rest.afterLineEnding(at: length)
                } else {
                    guard let found = framing.extent(in: rest, isAtEnd: isAtEnd) else { break }
                    length = found.length
                    next = length + found.endingLength
                }
                extents.append((length, next))
                position += next
            }
            return position
        }
    }

    /// Moves past the records of about the next `bytes` bytes.
    /// - Returns: a reader of them for another thread, and whether all of them are blank. Nil at
    ///   the end, and before a failure, which `read` throws.
    package func detach(
        bytes: Int, isBlank: (Record) -> Bool
    ) -> (records: RecordSplitter, areBlank: Bool)? {
        guard let text else { return nil }
        let bytes = max(bytes, 1)
        var extents: [Extent] = []
        var used = 0
        while true {
            used = frame(text, from: used, before: bytes, countMax: .max, into: &extents)
            // A piece that is almost full ends with its chunk, which then needs no copy.
            guard used < bytes - bytes / 32, !text.isAtEnd, failure == nil,
                text.count - used <= Self.recordBytesMax
            else { break }
            grow(text, after: used)
        }
        guard used > 0 else { return nil }

        let areBlank = text.withWindow { window in
            var offset = 0
            return extents.allSatisfy { length, next in
                defer { offset += next }
                return isBlank(window.part(offset, offset + length))
            }
        }
        let piece = RecordSplitter(continuing: self)
        piece.detached = (text.skip(used), extents[...])
        number += extents.count
        return (piece, areBlank)
    }

    /// Doubles the window after `start`, so that a long record is not scanned for every chunk.
    private func grow(_ text: FileText, after start: Int) {
        let wanted = text.count * 2 - start
        do {
            if try text.replaceShortWindow() { return }
            repeat { try text.fill() } while text.count <= wanted && !text.isAtEnd
        } catch { failure = error }
    }
}
