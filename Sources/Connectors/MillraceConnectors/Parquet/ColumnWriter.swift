internal import MillraceBase
internal import MillraceStreams

/// Encodes one column of a row group as version 1 data pages.
///
/// A chunk starts with a dictionary. It continues in plain encoding when the dictionary is full, or
/// from the start if the dictionary does not make the first page smaller.
struct ColumnWriter: ~Copyable {
    private static var pageRowsMax: Int { 20_000 }
    /// The limit of a page's values and of the dictionary. The last value may exceed it.
    private static var pageBytesMax: Int { 1 << 20 }

    private let type: RowSchema.ColumnType
    /// The bytes of one value; 0 if that varies.
    private let size: Int
    /// Whether byte strings have no length before them.
    private let isFixed: Bool
    /// The bits of a level.
    private let widths: (definition: Int, repetition: Int)
    private var dictionary = ValueDictionary()
    private var usesDictionary: Bool
    /// Whether a finished page refers to the dictionary.
    private var hasDictionaryPages = false
    private var statistics = ColumnStatistics()
    private var chunk = ParquetChunk()
    /// The finished data pages of the chunk.
    private var pages = ByteWriter()

    /// The open page: a definition level for each entry, as `UInt16`.
    private var levels = ByteWriter()
    /// The open page: a repetition level for each entry, if the column is in a list or a map.
    private var repetitions = ByteWriter()
    /// The open page: a dictionary index or a Boolean for each value, as `UInt16`.
    private var codes = ByteWriter()
    /// The open page: its values in plain encoding.
    private var plain = ByteWriter()
    private var isPageFull = false

    init(_ leaf: ParquetLayout) {
        let type = leaf.column.type
        widths = (
            Int.bitWidth - leaf.definition.leadingZeroBitCount,
            Int.bitWidth - leaf.repetition.leadingZeroBitCount
        )
        (self.type, size, isFixed) = (type, ParquetType(type).size, leaf.physical == .fixedBytes)
        usesDictionary = type != .bool && leaf.physical != .fixedBytes
    }

    /// Discards the chunk and keeps the buffers.
    mutating func reset() {
        (usesDictionary, chunk) = (type != .bool && !isFixed, ParquetChunk())
        dictionary.removeAll()
        statistics.reset()
        pages.reset()
        resetPage()
    }

    /// Adds a value that a `RowReader` has read for a column of this type.
    @inline(__always)
    mutating func add(
        _ value: RowReader.Value, definition: Int, repetition: Int = 0, pageWriter: PageWriter
    ) throws {
        switch value {
        case .null: chunk.nulls &+= 1
        case .bool(let flag):
            statistics.add(flag ? 1 : 0 as Int64)
            Self.append(flag ? 1 : 0, to: &codes)
        case .int(let number):
            statistics.add(number)
            add(word: UInt64(bitPattern: number))
        case .uint(let number):
            statistics.add(number)
            add(word: number)
        case .double(let number):
            statistics.add(number)
            add(word: size == 4 ? UInt64(Float(number).bitPattern) : number.bitPattern)
        case .string(let text), .text(let text): add(text: UnsafeRawBufferPointer(text))
        }
        Self.append(UInt16(truncatingIfNeeded: definition), to: &levels)
        if widths.repetition > 0 {
            Self.append(UInt16(truncatingIfNeeded: repetition), to: &repetitions)
        }
        if isPageFull || levels.count == 2 * Self.pageRowsMax { try finishPage(pageWriter) }
    }

    /// Adds a value of a column that is not nested.
    @inline(__always)
    mutating func add(flat value: RowReader.Value, pageWriter: PageWriter) throws {
        let definition = if case .null = value { 0 } else { 1 }
        try add(value, definition: definition, pageWriter: pageWriter)
    }

    /// Writes the chunk and starts the next one.
    /// - Parameter offset: the number of bytes in the file so far.
    mutating func finishChunk(
        at offset: Int, pageWriter: PageWriter, to output: FileOutput
    ) throws -> ParquetChunk {
        defer { reset() }
        if levels.count > 0 { try finishPage(pageWriter) }
        if dictionary.count > 0 {
            // The dictionary page precedes the data pages. `plain` is free to hold it.
            dictionary.plain.withBytes { pageWriter.body.writeBytes($0) }
            try pageWriter.write(.dictionary(entries: dictionary.count), to: &plain, chunk: &chunk)
            chunk.dictionaryBytes = plain.count
            try plain.withBytes(output)
        }
        try pages.withBytes(output)
        (chunk.offset, chunk.bounds) = (offset, statistics.bounds(of: type))
        return chunk
    }

    @inline(__always)
    private mutating func add(word: UInt64) {
        if usesDictionary {
            add(index: dictionary.insert(word: word, size: size))
        } else if size == 8 {
            plain.writeLittleEndian(word)
        } else {
            plain.writeLittleEndian(UInt32(truncatingIfNeeded: word))
        }
    }

    @inline(__always)
    private mutating func add(text: UnsafeRawBufferPointer) {
        if usesDictionary {
            let known = dictionary.count
            add(index: dictionary.insert(text))
            if dictionary.count > known { statistics.add(text) }
        } else {
            statistics.add(text)
            if !isFixed { plain.writeLittleEndian(UInt32(text.count)) }
            plain.writeBytes(text)
            isPageFull = plain.count >= Self.pageBytesMax
        }
    }

    @inline(__always)
    private mutating func add(index: Int) {
        Self.append(UInt16(truncatingIfNeeded: index), to: &codes)
        isPageFull = isDictionaryFull
    }

    private var isDictionaryFull: Bool {
        dictionary.count == ValueDictionary.countMax || dictionary.plain.count >= Self.pageBytesMax
    }

    private var indexWidth: Int {
        max(1, Int.bitWidth - max(dictionary.count - 1, 0).leadingZeroBitCount)
    }

    private mutating func finishPage(_ writer: PageWriter) throws {
        // A page without values tells nothing about the dictionary and does not need it.
        let hasCodes = codes.count > 0
        if usesDictionary, hasCodes, !hasDictionaryPages, !dictionarySavesSpace { dropDictionary() }
        let isIndexed = usesDictionary && hasCodes
        if widths.repetition > 0 { Self.write(repetitions, width: widths.repetition, to: writer) }
        if widths.definition > 0 { Self.write(levels, width: widths.definition, to: writer) }
        chunk.entries += levels.count / 2
        if isIndexed {
            let width = indexWidth
            writer.body.writeInteger(UInt8(width))
            Self.withCodes(codes) { HybridEncoding.encode($0, width: width, to: &writer.body) }
        } else if type == .bool {
            Self.withCodes(codes) { HybridEncoding.pack($0, width: 1, to: &writer.body) }
        } else {
            plain.withBytes { writer.body.writeBytes($0) }
        }
        let content = PageWriter.Content.data(
            rows: levels.count / 2, isIndexed ? .rleDictionary : .plain)
        try writer.write(content, to: &pages, chunk: &chunk)
        if isDictionaryFull { usesDictionary = false }
        resetPage()
    }

    private static func write(_ levels: borrowing ByteWriter, width: Int, to writer: PageWriter) {
        let start = writer.body.count
        writer.body.writeLittleEndian(0 as UInt32)
        withCodes(levels) { HybridEncoding.encode($0, width: width, to: &writer.body) }
        let size = UInt32(writer.body.count - start - 4)
        writer.body.overwriteInteger(size.byteSwapped, at: start)
    }

    private var dictionarySavesSpace: Bool {
        let plainBytes = Self.withCodes(codes) { indices in
            indices.reduce(0) { $0 + dictionary.range(at: Int($1)).count }
        }
        return dictionary.plain.count + codes.count / 2 * indexWidth / 8 < plainBytes
    }

    /// Converts the open page to plain encoding.
    private mutating func dropDictionary() {
        Self.expand(codes, from: dictionary, to: &plain)
        dictionary.removeAll()
        usesDictionary = false
    }

    private mutating func resetPage() {
        levels.reset()
        repetitions.reset()
        codes.reset()
        plain.reset()
        (isPageFull, hasDictionaryPages) = (false, dictionary.count > 0)
    }

    private static func expand(
        _ codes: borrowing ByteWriter, from dictionary: borrowing ValueDictionary,
        to out: inout ByteWriter
    ) {
        dictionary.plain.withBytes { values in
            withCodes(codes) { indices in
                for index in indices {
                    out.writeBytes(.init(rebasing: values[dictionary.range(at: Int(index))]))
                }
            }
        }
    }

    @inline(__always)
    private static func append(_ code: UInt16, to buffer: inout ByteWriter) {
        // `writeInteger` converts to big-endian, so this stores the host's byte order.
        buffer.writeInteger(UInt16(bigEndian: code))
    }

    private static func withCodes<Result>(
        _ buffer: borrowing ByteWriter, _ body: (UnsafeBufferPointer<UInt16>) -> Result
    ) -> Result { buffer.withBytes { $0.withMemoryRebound(to: UInt16.self, body) } }
}
