internal import LaneHost
internal import MillraceBase
internal import MillraceConnectors
internal import MillraceStreams
internal import QueryHost
internal import SQLConnectors
internal import SQLEngine
internal import SQLValues
internal import SparkWire

/// Encodes rows as the contents of files, one piece at a time. Pieces are joined to a file.
final class FileContents {
    /// The end of the files' names, such as `.csv.gz`.
    let suffix: String
    private var parquet: ParquetRowWriter?
    private var avro: AvroRowWriter?
    private let footer: [String: String]
    /// Set if ancient dates and timestamps are written in the rebase mode LEGACY.
    private var rebase: (calendar: CalendarRebase, types: [SQLType])?
    private let rebased = ValueWriter()
    private var records: SparkRecordEncoder?
    private var header: [UInt8] = []
    private var ending: [UInt8] = []
    private var isGzip = false
    /// Set if text is not written in UTF-8.
    private var conversion: (encoding: TextEncoding, converter: TextConverter)?
    private var warn: (String) -> Void = { _ in }
    private var reader: SpanReader
    /// The latest piece, and the description of its row groups.
    private let buffer = ValueWriter()
    private var rowGroups: ParquetPiece?

    /// - Parameter footer: The key-value metadata of a Parquet file.
    init(
        _ fields: [SQLField], options: FileOptions, footer: [String: String],
        warn: @escaping (String) -> Void
    ) throws {
        self.warn = warn
        let format = options.format
        let calendar = try options.rebaseInWrite()
        self.footer = footer.merging(CalendarRebase.metadata(of: calendar)) { own, _ in own }
        reader = SpanReader(columnCount: fields.count)
        let name = (options["compression"] ?? options["codec"])?.lowercased()
        let isParquet = format == .parquet
        guard let codec = FileCodec(name: name, isParquet: isParquet) else {
            throw SparkError.unsupported(
                "writing \(format) files with the compression '\(name ?? "")'",
                instead:
                    "use \(FileCodec.names(isParquet: isParquet).joined(separator: ", ")) or none")
        }
        ending = Array((options["linesep"] ?? "\n").utf8)
        isGzip = codec == .gzip
        guard !isParquet else {
            suffix = codec.suffix + ".parquet"
            parquet = ParquetRowWriter(fields, compression: codec.pages)
            rebase = calendar.map { ($0, fields.map(\.type)) }
            return
        }
        suffix = (format == .text ? ".txt" : ".\(format)") + codec.suffix
        let encoding = try options.encoding()
        if !encoding.isUTF8 { conversion = (encoding, TextConverter(to: encoding)) }
        guard let spelling = try options.records(isRead: false) else { return }
        records = SparkRecordEncoder(spelling, fields: fields)
        guard format == .csv, options.flag("header") else { return }
        let names = ValueWriter()
        for field in fields { names.append(.string(field.name)) }
        try withExtendedLifetime(names) {
            try SparkRecordEncoder(spelling, fields: fields.map { SQLField($0.name, .string) })
                .append(names.bytes, to: buffer)
        }
        header = Array(buffer.bytes) + ending
    }

    init(_ layout: AvroLayout) {
        suffix = layout.suffix
        footer = [:]
        reader = SpanReader(columnCount: layout.type.children.count)
        header = layout.blocks.header
        avro = AvroRowWriter(layout)
        rebase = layout.rebase.map { ($0, layout.type.children) }
    }

    /// Writes one file. Its bytes do not depend on the number of encoders.
    /// - Parameter encoders: One for each thread.
    static func write(
        _ pieces: [[RowSpan]], with encoders: [FileContents], to output: FileOutput,
        isCancelled: () -> Bool
    ) throws {
        var rowGroups: [ParquetPiece] = []
        try encoders[0].parquet?.start(to: output)
        for first in stride(from: 0, to: pieces.count, by: encoders.count) {
            if isCancelled() { throw HostError.interrupted }
            let count = min(encoders.count, pieces.count - first)
            try LaneThreads.runEach(of: count) {
                try encoders[$0].encode(pieces[first + $0], isFirst: first + $0 == 0)
            }
            for encoder in encoders.prefix(count) {
                try output(UnsafeRawBufferPointer(encoder.buffer.bytes))
                if let piece = encoder.rowGroups { rowGroups.append(piece) }
            }
        }
        try encoders[0].parquet?.finish(
            joining: rowGroups, properties: encoders[0].footer, to: output)
    }

    private static var recordTooLong: DataError {
        DataError(
            "a row exceeds the limit of \(SQLLimits.valueBytes >> 20) MiB for a record, so its "
                + "file could not be read; write Parquet, or divide the row")
    }

    /// The row as the file stores it. It is valid until the next call.
    private func stored(_ row: Bytes) throws -> Bytes {
        guard let (calendar, types) = rebase else { return row }
        try calendar.write(row: row, types: types, to: rebased.reset())
        return rebased.bytes
    }

    private func encode(_ piece: [RowSpan], isFirst: Bool) throws {
        let buffer = buffer
        let records = records
        let ending = ending
        let output: FileOutput = { buffer.append(raw: $0.assumingMemoryBound(to: UInt8.self)) }
        buffer.reset()
        if let parquet {
            try parquet.start { _ in }
            for span in piece {
                guard rebase == nil else {
                    try reader.forEachRow(in: span) {
                        try parquet.add(rows: stored($0), to: output)
                    }
                    continue
                }
                try parquet.add(rows: span.bytes, to: output)
                reader.didRead(span)
            }
            rowGroups = try parquet.finishPiece(to: output)
            return
        }
        if isFirst { try header.withUnsafeBytes(output) }
        if let avro {
            for span in piece {
                try reader.forEachRow(in: span) { try avro.add(stored($0), to: output) }
            }
            return try avro.finishBlock(to: output)
        }
        for span in piece {
            try reader.forEachRow(in: span) { row in
                let start = buffer.count
                if let records {
                    try records.append(row, to: buffer)
                } else {
                    var reader = ValueReader(row)
                    buffer.append(raw: reader.bytes() ?? .empty)
                }
                guard buffer.count - start <= SQLLimits.valueBytes else { throw Self.recordTooLong }
                ending.withUnsafeBufferPointer { buffer.append(raw: $0) }
            }
        }
        convertBuffer(isFirst: isFirst)
        guard isGzip else { return }
        try FileCodec.writeGzipMember(UnsafeRawBufferPointer(buffer.bytes)) { member in
            buffer.reset()
            try output(member)
        }
    }

    private func convertBuffer(isFirst: Bool) {
        guard let (encoding, converter) = conversion, buffer.count > 0 else { return }

        let hasWarned = converter.failures > 0
        var bytes = isFirst ? encoding.byteOrderMark : []
        converter.convert(buffer.bytes, isLast: true, into: &bytes)
        bytes.withUnsafeBufferPointer { buffer.reset().append(raw: $0) }
        guard converter.failures > 0, !hasWarned else { return }
        warn("characters that \(encoding.name) lacks are written as ?; to keep them, write UTF-8")
    }
}

extension FileOptions {
    /// Nil unless a rebase mode of the write is LEGACY.
    func rebaseInWrite() throws -> CalendarRebase? {
        let modes = [self["datetimerebasemodeinwrite"], self["int96rebasemodeinwrite"]]
        guard modes.contains(where: { $0?.lowercased() == "legacy" }) else { return nil }
        return CalendarRebase(zone: try SparkZones.rules(named: timeZone))
    }
}
