public import MillraceStreams

extension Sink where Element: Codable & SendableMetatype {
    /// Writes each element as a row of a file, exactly once.
    ///
    /// A missing directory is created. The outbox partitions share `rollBytes`, down to 8 MiB each.
    /// A table is written as its changes, and each update is a new row. Tombstones are skipped,
    /// with one warning and the counter `skippedTombstones`.
    ///
    /// A time is a `TIMESTAMP` of milliseconds in Parquet, RFC 3339 text in CSV, and Unix
    /// milliseconds in JSON Lines. `Decimal` and 128-bit integers are strings in Parquet. In CSV,
    /// nil is an empty field and empty text is `""`. CSV and JSON Lines have the words `NaN`,
    /// `Infinity` and `-Infinity`, which strict JSON parsers reject.
    /// - Parameters:
    ///   - partitionBy: columns whose values become directories named `column=value`. The files
    ///     omit these columns.
    ///   - roll: how long a file collects rows at most.
    ///   - rollBytes: files are written earlier when this many bytes of rows are waiting.
    ///   - name: identifies the sink's position. The default is `files`.
    ///   - gzip: compresses JSON Lines and CSV files, and adds `.gz` to their names.
    @inlinable
    public static func files(
        _ location: FileLocation, as format: FileSinkFormat, partitionBy: [String] = [],
        roll: Duration = SinkInterval.files, rollBytes: Int = 64 << 20, name: String? = nil,
        gzip: Bool = false
    ) -> Sink {
        let files = FileSink(
            location, format, partitionBy, roll: roll, rollBytes: rollBytes, gzip: gzip)
        var sink = rows(files, name: name ?? "files")
        files.addChecks(to: &sink)
        return sink
    }

    /// Writes each element as a row of a file, in a directory for each value of one column.
    @inlinable
    public static func files(
        _ location: FileLocation, as format: FileSinkFormat, partitionBy column: String,
        roll: Duration = SinkInterval.files, rollBytes: Int = 64 << 20, name: String? = nil,
        gzip: Bool = false
    ) -> Sink {
        files(
            location, as: format, partitionBy: [column], roll: roll, rollBytes: rollBytes,
            name: name, gzip: gzip)
    }
}

extension Sink where Element == Text {
    /// Writes each element as a line of a text file, exactly once. Options are as for `files`.
    public static func textFiles(
        _ location: FileLocation, roll: Duration = SinkInterval.files, rollBytes: Int = 64 << 20,
        name: String? = nil, gzip: Bool = false
    ) -> Sink {
        FileSink(location, nil, roll: roll, rollBytes: rollBytes, gzip: gzip).lines(
            as: .text, name: name)
    }
}

extension Sink where Element == String {
    /// Writes each element as a line of a text file, exactly once. Options are as for `files`.
    public static func textFiles(
        _ location: FileLocation, roll: Duration = SinkInterval.files, rollBytes: Int = 64 << 20,
        name: String? = nil, gzip: Bool = false
    ) -> Sink {
        FileSink(location, nil, roll: roll, rollBytes: rollBytes, gzip: gzip).lines(
            as: .string, name: name)
    }
}

extension FileSink {
    @usableFromInline
    func addChecks<Element>(to sink: inout Sink<Element>) {
        sink.problem = problem ?? sink.problem
        sink.checkSchema = { problem(with: $0) }
    }

    fileprivate func lines<Element: ~Escapable>(
        as format: Format<Element>, name: String?
    ) -> Sink<Element> {
        var sink = Sink.connector(self, name: name ?? "files", as: format)
        sink.problem = problem ?? sink.problem
        return sink
    }
}
