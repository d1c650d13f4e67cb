internal import MillraceConnectors
internal import SQLLanguage
package import SQLValues
package import SparkPlans
internal import SparkRuntime
package import SparkWire

/// The files that a scan reads.
package final class FileTable {
    let fields: [SQLField]
    let options: FileOptions
    let listings: [FileListing]
    let access: StoreAccess
    let warn: @Sendable (String) -> Void
    /// A stream warns of a malformed record once, not in each trigger.
    let reportedWarnings = ScanWarnings.Reported()
    /// The listing of `byteCount`, and the part of it that the scans then read.
    private var listed: [ListedFile]?
    private var measured: [ListedFile]?
    /// The files that a batch DataFrame found when it was defined.
    private var snapshot: FileSnapshot?
    /// Nil outside a query.
    private var settings: QuerySettings?
    private(set) var skipping = FileSkipping()

    private init(
        _ addresses: [FileAddress], fields: [SQLField], options: FileOptions, access: StoreAccess,
        warn: @escaping @Sendable (String) -> Void, isCancelled: @escaping @Sendable () -> Bool
    ) throws(SparkError) {
        self.fields = fields
        self.options = options
        self.access = access
        self.warn = warn
        listings = try addresses.map { address throws(SparkError) in
            try FileListing(address, options: options) {
                try access.store(at: $0, warn: warn, isStopping: isCancelled)
            }
        }
    }

    /// Takes a table with the options that `resolve` has returned.
    /// - Parameter access: Set in an executor, where the table's own does not exist.
    convenience init(
        _ table: TableDefinition, _ context: ScanContext, access: StoreAccess? = nil
    ) throws(SparkError) {
        guard let format = table[option: "Format"].flatMap(FileFormat.init),
            let access = access ?? table[option: "Access"].flatMap(StoreAccess.init)
        else { throw SparkError(.analysis, "the table does not describe files") }
        let paths = table.options.filter { $0.key.hasPrefix("Path") }
        let values = table.options.filter { $0.key.first?.isLowercase == true }
        try self.init(
            try paths.map { path throws(SparkError) in try FileAddress(path.value) },
            fields: table.columns,
            options: FileOptions(
                format, checked: Dictionary(values.map { ($0.key, $0.value) }) { $1 },
                timeZone: context.settings.timeZone,
                usesLegacyTimeParser: context.settings.usesLegacyTimeParser),
            access: access, warn: { [cluster = context.environment.cluster] in cluster.warn($0) },
            isCancelled: context.isCancelled)
        snapshot = table.files
        settings = context.settings
    }

    /// Checks a read, and finds its columns: those in the files, then those of the directories.
    /// - Returns: also the table's options. The program's own start with a lower-case letter.
    package static func resolve(
        _ request: FileRequest, in session: FileSession,
        isCancelled: @escaping @Sendable () -> Bool
    ) throws(SparkError) -> (fields: [SparkField], options: [SQLOption]) {
        let format = FileFormat(rawValue: request.format) ?? .parquet
        let options = try FileOptions(format, request.options, isRead: true, in: session)
        let paths =
            request.paths.isEmpty ? [request.options["path"]].compactMap { $0 } : request.paths
        guard !paths.isEmpty else {
            throw SparkError(
                .illegalArgument, "reading \(format) files requires a path; pass it to load()")
        }
        let infers = session.configuration["spark.sql.streaming.schemaInference"]?.lowercased()
        guard !request.isStream || request.fields != nil || format == .text || infers == "true"
        else {
            throw SparkError(
                .illegalArgument,
                "Schema must be specified when creating a streaming source DataFrame; call "
                    + "schema(), or set spark.sql.streaming.schemaInference to true")
        }
        let access = StoreAccess(options: request.options, in: session)
        let addresses = try paths.map { path throws(SparkError) in
            try access.address(of: path)
        }
        let table = try FileTable(
            addresses, fields: [], options: options, access: access, warn: session.warn,
            isCancelled: isCancelled)
        var resolved = [SQLOption("Format", format.rawValue), SQLOption("Access", access.id)]
        resolved += addresses.enumerated().map { SQLOption("Path\($0)", $1.description) }
        resolved += options.values.sorted(by: <).map { SQLOption($0.key, $0.value) }
        table.snapshot = request.snapshot
        do { return (try table.columns(for: request, isCancelled: isCancelled), resolved) } catch {
            throw SparkError(running: error)
        }
    }

    private func columns(
        for request: FileRequest, isCancelled: @escaping () -> Bool
    ) throws -> [SparkField] {
        let schema = FileSchema(
            files: try files(isStream: request.isStream), options: options, warn: warn,
            isCancelled: isCancelled)
        let declared = request.fields ?? []
        let found = try schema.partitionFields()
        let partitions = found.map { field in
            declared.index(named: field.name, options).map { declared[$0] } ?? field
        }
        let isEmpty =
            schema.files.isEmpty && listings.contains { !$0.emptyFiles.isEmpty }
            && !request.isStream
            && [.csv, .json].contains(options.format)
        let inferred = request.fields != nil || isEmpty ? [] : try schema.dataFields()
        let data = (request.fields ?? inferred.map { SQLField($0.name, $0.type) }).filter {
            partitions.index(named: $0.name, options) == nil
        }
        try (data + partitions).checkDistinctNames(options)
        // The directories of a stream may not exist yet, so its other columns can be theirs.
        let stored = request.isStream && options.format == .text ? Array(data.prefix(1)) : data
        try stored.checkRecords(of: options)
        return (data + partitions).map { SparkField($0.name, $0.type) }.withMetadata(of: inferred)
    }

    /// Lists the files. A stream may wait for the first match of a glob or a prefix.
    /// - Parameter isKnown: As in `FileListing.files`.
    func files(
        isStream: Bool, except isKnown: (String, FileEntry) -> Bool = { _, _ in false }
    ) throws -> [ListedFile] {
        let all = try listings.flatMap { listing in
            let files = try listing.files(except: isKnown)
            guard listing.exists || isStream && (listing.isGlob || listing.address.bucket != nil)
            else {
                throw SparkError(
                    .analysis, "[PATH_NOT_FOUND] Path does not exist: \(listing.address).")
            }
            return files
        }
        guard let snapshot else { return all }
        let found = Set(all.map(\.url) + listings.flatMap(\.emptyFiles))
        let own = snapshot.urls(orElse: { found })
        guard own != found else { return all }
        for url in own.subtracting(found).sorted() { try skipMissing(url) }
        return all.filter { own.contains($0.url) }
    }
}

extension FileTable: FilteringSource {
    func push(_ request: StoreRequest, isRead: Bool) -> StoreResponse {
        if let settings { skipping = FileSkipping(request, options: options, settings: settings) }
        measured = nil
        return skipping.response
    }

    var isShared: Bool { listings.allSatisfy { isShared($0.address) } }

    /// A worker that lacks the mount must not take its files for removed.
    func isShared(_ address: FileAddress) -> Bool {
        address.bucket != nil
            || access.sharedPaths.contains(address) && !options.flag("ignoremissingfiles")
    }

    private func neededFiles() throws -> [ListedFile] {
        try measured ?? skipping.selected(listed ?? files(isStream: false), of: self)
    }

    func reader(columns: [[Int]]) throws -> any RowReader {
        FileScan(try neededFiles(), of: self, columns: columns, filters: skipping.rowGroupFilters)
    }

    func statistics() throws -> TableStatistics? {
        try statistics(of: listed ?? files(isStream: false))
    }

    func byteCount() throws -> Int? {
        listed = try listed ?? files(isStream: false)
        let all = try neededFiles()
        measured = all
        return all.reduce(0) { $0 + $1.estimatedBytes(as: options.format) }
    }
}
