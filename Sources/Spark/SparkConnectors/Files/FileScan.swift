internal import MillraceBase
internal import MillraceConnectors
internal import MillraceStreamCore
internal import MillraceStreams
internal import SQLConnectors
internal import SQLEngine
internal import SQLLanguage
internal import SQLValues
internal import SparkPlans
internal import SparkRuntime
internal import SparkWire

/// Reads files one after the other. A column with the name of one of a file's partition
/// directories has that directory's value, and the other columns are in the file. The paths after
/// the table's columns are those of `FileColumn`.
final class FileScan: Scan {
    /// Adds the next rows of a file, and returns false at its end.
    private typealias Step = () throws -> Bool

    /// The rest of an open Parquet file.
    private struct RowGroups {
        let file: ParquetFile
        /// Without those that the filters skip.
        var groups: ArraySlice<Int>
        var nextRow = 0

        var unread: ArraySlice<Int> {
            groups.drop { file.rowGroups[$0].firstRow + file.rowGroups[$0].rows <= nextRow }
        }
    }

    /// A file or row group that cannot be divided is one piece if it is at most this many times too
    /// large. The results of a piece stay in memory until its end, so `read` gets larger ones.
    private static let oversizeFactor = 32

    private let table: FileTable
    private let paths: [[Int]]
    private let filters: [StoreFilter]
    private let warnings: ScanWarnings
    /// The number of a result of `split`.
    private let piece: Int?
    private var files: ArraySlice<ListedFile>
    /// What a split reads of its only file.
    private var part = FileSplit.Part()
    /// The rest of the first file, in one of three forms, once it is open.
    private var records: TextRecords?
    private var rowGroups: RowGroups?
    private var blocks: AvroRecords?
    private var isHeaderNext = false
    private var step: Step?
    /// The scanned columns that the current file's directories determine, with the value in row 0.
    private var constants: [(column: Column, value: Column)] = []
    /// The `_metadata` columns of a Parquet file, whose last field is the row's index.
    private var numbered: [Column] = []
    private var warnedKinds: Set<ScanWarnings.Kind> = []

    /// - Parameter filters: Parquet row groups that cannot satisfy them are skipped.
    init(
        _ files: [ListedFile], of table: FileTable, columns: [[Int]], filters: [StoreFilter] = []
    ) {
        self.filters = filters
        self.files = files[...]
        self.table = table
        paths = columns
        piece = nil
        warnings = ScanWarnings(after: table.reportedWarnings, warn: table.warn)
    }

    private init(pieceOf scan: FileScan) {
        filters = scan.filters
        files = []
        table = scan.table
        paths = scan.paths
        warnings = scan.warnings
        piece = scan.warnings.addPiece()
    }

    private var warn: (String) -> Void {
        { [warnings, piece] in warnings.add(.other, $0, of: piece) }
    }

    /// Adds a warning unless this scan has added one of its kind.
    private func warnOnce(_ kind: ScanWarnings.Kind, _ text: @autoclosure () -> String) {
        if warnedKinds.insert(kind).inserted { warnings.add(kind, text(), of: piece) }
    }

    private var isOpen: Bool { records != nil || rowGroups != nil || blocks != nil }

    func read(into output: BatchBuilder) throws -> Bool {
        guard let file = files.first else { return false }
        do {
            if step == nil { step = try makeStep(file, output) }
            if try step?() == true { return true }
        } catch {
            // A file that is gone in the middle has already produced rows.
            if !isOpen, file.isMissing {
                try table.skipMissing(file.url)
            } else {
                try file.skipIfDamaged(error, options: table.options, warn: warn)
            }
        }
        closeFile()
        if files.isEmpty, let piece { warnings.end(piece) }
        return !files.isEmpty
    }

    private func open(_ file: ListedFile) throws {
        guard !isOpen else { return }
        if table.options.format == .parquet {
            let (parquet, groups) = try openParquet(file)
            rowGroups = RowGroups(file: parquet, groups: groups[...])
        } else if table.options.format == .avro {
            blocks = try AvroRecords(file)
        } else {
            records = try TextRecords(file, options: table.options, lines: part.lines, warn: warn)
            guard part.lines?.lowerBound ?? 0 == 0 else { return }
            isHeaderNext = table.options.format == .csv && table.options.flag("header")
            if table.options.format != .text { checkLayout(of: file) }
        }
    }

    private func openParquet(_ file: ListedFile) throws -> (file: ParquetFile, needed: [Int]) {
        let parquet = try ParquetFile(file.entry, in: file.store)
        let groups =
            try part.rowGroups
            ?? ParquetFileReader.groups(
                of: parquet, matching: filters, fields: table.fields,
                partitionColumns: Array(table.directoryTexts(of: file).keys),
                isCaseSensitive: table.options.isCaseSensitive)
        return (parquet, groups)
    }

    private func checkLayout(of file: ListedFile) {
        let directories = table.directoryTexts(of: file)
        let fields = table.fields.indices.filter { directories[$0] == nil }.map { table.fields[$0] }
        records?.withHead { head in
            guard let advice = table.options.advice(forHead: head, of: file.url, fields: fields)
            else { return }
            warnOnce(.layout, advice)
        }
    }

    private func closeFile() {
        step = nil
        records = nil
        rowGroups = nil
        blocks = nil
        files = files.dropFirst()
    }

    // MARK: Splits for any process

    func plan(_ sizes: SplitSizes) throws -> ScanPlan? {
        guard files.allSatisfy({ table.isShared($0.directory) }) else { return nil }

        let splitter = FileSplitter(options: table.options, rowGroups: openParquet)
        return ScanPlan(
            shared: try table.access.description(),
            splits: try splitter.splits(of: Array(files), sizes))
    }

    func reader(of content: [UInt8]) throws -> any SparkRuntime.RowReader {
        let split = try FileSplit.read(content)
        let scan = FileScan(pieceOf: self)
        scan.part = split.part
        scan.files = try split.files.map { try table.listings[0].file($0).lent(to: scan) }[...]
        return scan
    }

    // MARK: Pieces for the lanes of this process

    func split(bytes: Int) throws -> RowSplit {
        let options = table.options
        // A damaged row group or block also hides the later ones.
        let isDivisible =
            options.format.isBinary
            ? !options.flag("ignorecorruptfiles") : !options.readsWholeFiles
        while let file = files.first {
            let size = file.estimatedBytes(as: options.format)
            if !isOpen, size <= bytes * (isDivisible ? 1 : Self.oversizeFactor) {
                return .piece(try takeFiles(bytes: bytes))
            }
            guard isDivisible else { return .indivisible }
            // `read` meets the failure again, after the rows of the earlier pieces.
            do { try open(file) } catch { return .indivisible }
            let scan = FileScan(pieceOf: self)
            if try takeRowGroups(of: file, bytes: bytes, for: scan)
                || takeBlocks(of: file, bytes: bytes, for: scan)
                || takeRecords(of: file, bytes: bytes, for: scan)
            {
                return .piece(scan)
            }
            if let piece = scan.piece { warnings.end(piece) }
            let isFinished = records?.isFinished ?? blocks?.isFinished
            guard isFinished ?? rowGroups?.unread.isEmpty ?? true else {
                return .indivisible
            }
            closeFile()
        }
        return .end
    }

    /// Takes at least one whole file.
    private func takeFiles(bytes: Int) throws -> FileScan {
        let scan = FileScan(pieceOf: self)
        var left = bytes
        while let file = files.first {
            left -= file.estimatedBytes(as: table.options.format) + file.openingBytes
            guard left >= 0 || scan.files.isEmpty else { break }
            scan.files.append(try file.lent(to: scan))
            files.removeFirst()
        }
        return scan
    }

    private func takeRecords(of file: ListedFile, bytes: Int, for scan: FileScan) -> Bool {
        guard let (taken, isBlank) = records?.detach(bytes: bytes, warn: scan.warn) else {
            return false
        }
        scan.files = [file]
        scan.records = taken
        scan.isHeaderNext = isHeaderNext
        isHeaderNext = isHeaderNext && isBlank
        return true
    }

    private func takeBlocks(of file: ListedFile, bytes: Int, for scan: FileScan) -> Bool {
        guard let taken = blocks?.detach(bytes: bytes) else { return false }
        scan.files = [file]
        scan.blocks = taken
        return true
    }

    private func takeRowGroups(of file: ListedFile, bytes: Int, for scan: FileScan) throws -> Bool {
        guard let rest = rowGroups else { return false }
        let all = rest.file.rowGroups
        let unread = rest.unread
        let share = min(Double(paths.count) / Double(max(rest.file.fields.count, 1)), 1)
        var left = Double(bytes)
        let taken = unread.prefix { group in
            // An encoded value can be much smaller than the 8 bytes that it takes in a column.
            let size = max(
                Double(all[group].bytes) * share,
                Double(all[group].rows) * Double(max(paths.count, 1) * 8))
            defer { left -= size }
            return left > 0 && size <= Double(bytes * Self.oversizeFactor)
        }
        guard !taken.isEmpty else { return false }

        let lent = try file.lent(to: scan)
        scan.files = [lent]
        scan.rowGroups = RowGroups(
            file: ParquetFile(rest.file, in: lent.store), groups: taken, nextRow: rest.nextRow)
        rowGroups = RowGroups(file: rest.file, groups: unread.dropFirst(taken.count))
        step = nil
        return true
    }

    // MARK: Decoding

    private func makeStep(_ file: ListedFile, _ output: BatchBuilder) throws -> Step {
        let values = table.directoryTexts(of: file)
        let stored = table.fields.indices.filter { values[$0] == nil }
        let positions = Dictionary(uniqueKeysWithValues: zip(stored, 0...))
        var targets: [FieldTarget] = []
        constants = []
        numbered = []
        for (path, column) in zip(paths, output.columns) {
            if let position = positions[path[0]] {
                targets.append(FieldTarget(path: [position] + path.dropFirst(), column: column))
            } else if let kind = FileColumn(rawValue: path[0] - table.fields.count) {
                if kind == .metadata, table.options.format == .parquet {
                    numbered.append(column)
                    continue
                }
                let value = Column(column.type)
                value[0] = kind == .name ? .string(file.inputFileName) : .list(file.metadata)
                constants.append((column, value))
            } else {
                let text = values[path[0]] ?? nil
                constants.append((column, try constant(text, at: path[0], of: file)))
            }
        }
        let fields = stored.map { table.fields[$0] }
        try open(file)
        if let rowGroups { return try parquet(rowGroups, of: file, fields, targets, output) }
        if let blocks { return try avro(blocks, fields, targets, output) }
        guard let records else { return { false } }
        if let format = try table.options.records(isRead: true) {
            let decoder = SparkRecordDecoder(
                format, fields: fields, targets: targets,
                keepsText: table.options.keepsJSONText(of: file.entry.path))
            return decode(records, of: file, fields, with: decoder, format, output)
        }
        try fields.checkStorable(as: .text, isRead: true)
        return { [unowned self] in
            try records.read(upTo: Batch.capacity) { run in
                completeAll(output.add(lines: run, to: targets))
            } takeRecord: { line in
                let row = output.addRow(RowDetails())
                for target in targets { target.column.set(row, copying: line) }
                complete(row)
            }
        }
    }

    private func constant(_ text: String?, at index: Int, of file: ListedFile) throws -> Column {
        let field = table.fields[index]
        let column = Column(field.type)
        let values = try table.options.partitionValues()
        guard var text, !text.withUTF8({ values.parse($0, into: column) }) else { return column }
        throw file.failure(
            BadFile(
                "the directory value '\(text)' of `\(field.name)` is not a valid "
                    + "\(field.type.sparkName); declare the column as a string"))
    }

    private func complete(_ row: Int) {
        for (column, value) in constants { column.set(row, from: value, at: 0, borrows: true) }
    }

    /// - Returns: the number of rows.
    private func completeAll(_ rows: Range<Int>) -> Int {
        for (column, value) in constants {
            for row in rows { column.set(row, from: value, at: 0, borrows: true) }
        }
        return rows.count
    }

    private func decode(
        _ records: TextRecords, of file: ListedFile, _ fields: [SQLField],
        with decoder: SparkRecordDecoder, _ format: SparkRecordFormat, _ output: BatchBuilder
    ) -> Step {
        let reportsMalformed = table.options["mode"] == nil && !decoder.showsMalformed
        return { [unowned self] in
            defer { warnAboutSyntax(of: file, found: decoder) }
            return try records.read(upTo: Batch.capacity) { run in
                isHeaderNext ? 0 : completeAll(decoder.addOrdinary(run, to: output))
            } takeRecord: { record in
                guard !isHeaderNext else {
                    isHeaderNext = false
                    return try check(header: record, of: file, fields, format)
                }
                let fits = decoder.add(record, to: output, complete: complete)
                if let cause = decoder.refusal {
                    throw BadFile("\(records.place): \(cause)")
                }
                guard !fits else { return }
                guard !format.failsFast else {
                    throw file.malformed(at: records.place, cause: decoder.firstMismatch)
                }
                guard reportsMalformed else { return }
                warnOnce(
                    .malformed,
                    "\(records.place) of \(file.url) does not fit the schema, so values "
                        + "are NULL or lost: \(decoder.firstMismatch); to choose what happens, set "
                        + "the option mode")
            }
        }
    }

    /// Values belong to columns by their position, whatever the header calls them.
    private func check(
        header: Bytes, of file: ListedFile, _ fields: [SQLField], _ format: SparkRecordFormat
    ) throws {
        var names: [String] = []
        SparkCSVValues(format).forEachValue(in: header) {
            names.append(table.options.folded(String(decoding: $1 ?? .empty, as: UTF8.self)))
        }
        let declared = fields.map(\.name).filter { $0 != format.corruptRecordName }
        let expected = declared.map(table.options.folded)
        guard names != expected else { return }
        let fault =
            "the header of \(file.url) differs from the columns \(declared.joined(separator: ", "))"
        guard table.options.flag("enforceschema", default: true) else {
            throw SparkError(
                .runtime,
                "[FAILED_READ_FILE.NO_HINT] \(fault); fix the file or the schema, or remove the "
                    + "option enforceSchema")
        }
        let known = Set(expected)
        guard zip(names, expected).contains(where: { $0 != $1 && known.contains($0) }) else {
            return
        }
        warn("\(fault) in their order; values are read by position, so read it separately")
    }

    /// Spark's defaults misread these forms of JSON and RFC 4180 without any message.
    private func warnAboutSyntax(of file: ListedFile, found decoder: SparkRecordDecoder) {
        if decoder.hasIgnoredValues {
            warnOnce(
                .ignoredValues,
                table.options.readsWholeFiles
                    ? "only the first record of \(file.url) is read; remove the option multiLine, "
                        + "and put each record on one line, as jq -c does"
                    : "\(file.url) has a line with several JSON values, and only the first is "
                        + "read; put each on its own line, as jq -c does")
        }
        if let value = decoder.droppedComma {
            warnOnce(
                .decimalComma,
                "the comma of \(value.escapedForDisplay()) in \(file.url) is ignored; if it is a "
                    + "decimal comma, set the option locale, such as de-DE")
        }
        if decoder.quoteFaults.isOpen {
            let lines =
                table.options.flag("multiline")
                ? "" : "if values contain line breaks, set the option multiLine; "
            warnOnce(
                .quotes,
                "\(file.url) has a record that ends inside quotes; \(lines)if a value ends with a "
                    + "backslash, set the option escape to '\"'")
        } else if decoder.quoteFaults.isStray, table.options["unescapedquotehandling"] == nil {
            warnOnce(
                .quotes,
                "\(file.url) has an unescaped quote inside quotes; if the file doubles its quotes, "
                    + "set the option escape to '\"'")
        }
    }

    private func avro(
        _ blocks: AvroRecords, _ fields: [SQLField], _ targets: [FieldTarget],
        _ output: BatchBuilder
    ) throws -> Step {
        var binding = try AvroBinding(blocks.schema, options: table.options)
        let reader = try binding.reader(of: fields, targets: targets)
        let columns = targets.map(\.column)
        let rebase = CalendarRebase.reading(
            blocks.sparkMetadata, mode: table.options["datetimerebasemode"],
            zone: try SparkZones.rules(named: table.options.timeZone))

        return { [unowned self] in
            let hasMore = try blocks.read(with: reader, into: output, complete: complete)
            try rebase?.read(columns, count: output.count)
            return hasMore
        }
    }

    private func parquet(
        _ rest: RowGroups, of file: ListedFile, _ fields: [SQLField], _ targets: [FieldTarget],
        _ output: BatchBuilder
    ) throws -> Step {
        let reader = try ParquetFileReader(
            rest.file, groups: rest.unread, firstRow: rest.nextRow, fields: fields,
            paths: targets.map(\.path), isCaseSensitive: table.options.isCaseSensitive,
            rebase: ParquetRebaseOptions(
                mode: table.options["datetimerebasemode"],
                int96Mode: table.options["int96rebasemode"],
                zone: try SparkZones.rules(named: table.options.timeZone)), warn: warn)
        let metadata = ValueWriter()
        for value in file.metadata { metadata.append(value) }
        let fixedCount = metadata.count
        return { [unowned self] in
            // The output is empty, so the rows get the same positions in it.
            let count = try reader.read()
            output.addRows(count)
            for (column, value) in constants { column.setFirst(count, repeating: value) }

            let rowIndex = Int64(reader.nextRow - count)
            for column in numbered {
                for row in 0..<count {
                    metadata.reset(to: fixedCount).append(integer: rowIndex + Int64(row))
                    column.set(row, copying: metadata.bytes)
                }
            }
            rowGroups?.nextRow = reader.nextRow

            for (target, source) in zip(targets, reader.columns) {
                target.column.setFirst(count, from: source)
            }
            return count > 0
        }
    }
}
