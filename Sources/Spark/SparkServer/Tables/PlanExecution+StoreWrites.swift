internal import SQLLanguage
internal import SQLPython
internal import SparkConnectors
internal import SparkPlans
internal import SparkRuntime
internal import SparkWire

// Batch writes to Python data sources and stores.
extension PlanExecution {
    private static let attemptsMax = 5

    /// Runs a WriteOperation.
    func write(
        _ frame: DataFrame, to target: DataSourceCall, _ request: ProtoMessage<Proto.WriteOperation>
    ) throws(SparkError) {
        var call = target
        call.add("PATH", request.string(.path).map { [$0] } ?? [])
        call.add("PARTITION", request.strings(.partitioningColumns))
        call["MODE"] = request.saveMode == .errorIfExists ? "error" : "\(request.saveMode)"
        call["SETTING \(SessionConfig.ansiKey)"] = "\(session.querySettings.isANSI)"
        let batch = call.store == .delta ? session.data.runningBatch : nil
        call["SETTING millrace.batch"] = batch?.descriptionForFunction
        let transaction = transaction(of: call)
        if let written = transaction.flatMap({ batch?.written?.version(in: $0.destination) }) {
            call["SETTING millrace.batch.written"] = "\(written)"
        }

        for attempt in 1...Self.attemptsMax {
            let pin =
                request.saveMode == .overwrite
                ? try session.data.pin(call, for: frame.relation) : nil
            do throws(SparkError) {
                try writeOnce(frame, to: call, at: pin)
                break
            } catch {
                guard attempt < Self.attemptsMax, Self.canRepeat(after: error, pin) else {
                    throw error
                }
            }
        }

        if let transaction {
            batch?.written?.record(transaction.version, in: transaction.destination)
        }
        try resetTransaction(after: call)
        let path = call["PATH 0"] ?? call["path"]
        session.server.refreshPersisted { table in
            if let path, FileTable.isRead(by: table, below: path) { return true }
            return ["STORE", "url", "dbtable"].allSatisfy { table[option: $0] == call[$0] }
                && call.store == .mysql
        }
    }

    private func writeOnce(
        _ frame: DataFrame, to target: DataSourceCall, at pin: TablePin?
    ) throws(SparkError) {
        var call = target
        call[TablePin.option] = pin?.version
        func makeSink() -> ConnectorSink {
            PythonFormat(call, schema: frame.schema, isStream: false, in: session.server.queries)
                .sink
        }
        let isCancelled: @Sendable () -> Bool = { [operation] in operation.isCancelled }

        guard target.store == nil else {
            // A store chooses its own files, but a program can ask for a single one.
            let parts =
                session.server.options.job?.processes == nil
                ? nil : try session.planner.partitioned(frame)
            let isSingle = parts?.isOpen == false && parts?.count == 1
            // After a lost process, the query would read documents that the write has changed.
            let readsTarget =
                call.hasDocuments
                && frame.relation.scannedTables.contains { $0[option: "STORE"] == call["STORE"] }
            return try makeSink().save(isCancelled: isCancelled) { plan throws(SparkError) in
                try session.data.result(
                    of: frame, at: pin, plan: isSingle || readsTarget ? nil : plan)
            }
        }

        let parts = try session.planner.partitioned(frame)
        let result = try session.data.rows(of: parts.rows, order: .rows)
        let (rows, sizes) = try RowDivision(result, as: parts).grouped()
        call["SIZES"] = sizes.map { "\($0)" }.joined(separator: " ")
        try makeSink().save(rows, isCancelled: isCancelled)
    }

    /// Whether the write has lost a race, and another attempt would keep the winner's commit. An
    /// overwrite does so only if its query reads the table again.
    private static func canRepeat(after error: SparkError, _ pin: TablePin?) -> Bool {
        let conditions =
            pin == nil
            ? ["[DELTA_PROTOCOL_CHANGED]", "[DELTA_METADATA_CHANGED]"]
            : ["[DELTA_CONCURRENT_", "[ICEBERG_CONCURRENT_CHANGE]"]
        return pin?.scans.isEmpty != true && conditions.contains { error.message.hasPrefix($0) }
    }

    /// The `txnVersion` of a write to a Delta table.
    private func transaction(of call: DataSourceCall) -> (destination: String, version: Int64)? {
        func option(_ name: String) -> String? {
            call[name.lowercased()] ?? session.setting("spark.databricks.delta.write.\(name)")
        }
        guard let path = call["PATH 0"] ?? call["path"], let application = option("txnAppId"),
            let version = option("txnVersion").flatMap({ Int64($0) })
        else { return nil }
        return ("\(path) \(application)", version)
    }

    /// Follows Delta's setting by which the session's `txnVersion` applies to one write.
    private func resetTransaction(after call: DataSourceCall) throws(SparkError) {
        let key = "spark.databricks.delta.write.txnVersion"
        guard call.store == .delta, call["txnversion"] == nil,
            session.setting(key + ".autoReset.enabled")?.lowercased() == "true"
        else { return }
        try session.data.configure { $0.reset(key) }
    }
}
