internal import SQLLanguage
internal import SparkConnectors
internal import SparkPlans
internal import SparkRuntime
internal import SparkWire

extension PlanExecution {
    /// Runs a WriteOperation.
    /// - Parameter options: With keys in lower case.
    func writeFiles(
        _ frame: DataFrame, as format: FileFormat, _ request: ProtoMessage<Proto.WriteOperation>,
        options: [String: String]
    ) throws(SparkError) {
        let parts = try session.planner.partitioned(frame)
        var write = try FileWrite(
            format, path: request.string(.path), options: options, fields: frame.fields,
            flags: frame.schema.map(\.nullability),
            partitionBy: request.strings(.partitioningColumns),
            division: (parts.count, parts.key == .number),
            threads: session.querySettings.resources.threadCount, in: session.data.fileSession)
        write.isOpen = parts.isOpen
        write.isDivisible = parts.key != .run
        write.isStopping = { [operation] in operation.isCancelled }

        let path = request.string(.path) ?? options["path"] ?? ""
        let own = frame.relation.scannedTables.filter { FileTable.isRead(by: $0, below: path) }
        try write.run(
            mode: request.saveMode, readsTarget: !own.isEmpty,
            didList: { refresh(own, below: path, lacking: $0) },
            isCancelled: { operation.isCancelled }
        ) { plan throws(SparkError) in try session.data.result(of: parts.rows, plan: plan) }
        session.server.refreshPersisted { FileTable.isRead(by: $0, below: path) }
    }

    /// Refreshes the reads and the caches that have not seen all files which an overwrite removes.
    private func refresh(_ tables: [TableDefinition], below path: String, lacking: Set<String>) {
        func names(_ paths: Set<String>) -> Set<Substring> {
            Set(paths.compactMap { $0.split(separator: "/").last })
        }
        func isStale(_ table: TableDefinition) -> Bool {
            guard FileTable.isRead(by: table, below: path), let urls = table.files?.fixedURLs
            else { return false }
            return !names(lacking).isSubset(of: names(urls))
        }

        session.server.refreshPersisted(reading: isStale)
        for table in tables where isStale(table) { table.files?.refresh() }
    }
}

extension ProtoMessage<Proto.WriteOperation> {
    var saveMode: SaveMode {
        switch value(.mode, as: Proto.WriteOperation.SaveMode.self) {
        case .append: .append
        case .overwrite: .overwrite
        case .ignore: .ignore
        default: .errorIfExists
        }
    }
}

extension StreamingQuery.Sink {
    /// The sink of a WriteStreamOperationStart that writes files.
    static func files(
        _ frame: DataFrame, as format: FileFormat,
        _ request: ProtoMessage<Proto.WriteStreamOperationStart>,
        options: [String: String], mode: OutputMode, session: Session
    ) throws(SparkError) -> StreamingQuery.Sink {
        guard mode == .append else {
            throw SparkError(
                .analysis,
                "[STREAMING_OUTPUT_MODE.UNSUPPORTED_DATASOURCE] the \(format) sink does not "
                    + "support the output mode \(mode); use append, or overwrite the files in "
                    + "foreachBatch")
        }

        let parts = try session.planner.partitioned(frame)
        var write = try FileWrite(
            format, path: request.string(.path), options: options, fields: frame.fields,
            flags: frame.schema.map(\.nullability),
            partitionBy: request.strings(.partitioningColumnNames),
            division: (parts.count, parts.key == .number),
            threads: session.querySettings.resources.threadCount, in: session.data.fileSession)
        write.isOpen = parts.isOpen
        write.isDivisible = parts.key != .run
        return .external(try FileStreamSink(write))
    }
}

extension DataFrame {
    fileprivate var fields: [SQLField] { schema.map { SQLField($0.name, $0.type) } }
}
