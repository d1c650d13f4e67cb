internal import MillraceRocksDB
internal import MillraceStreams
internal import SQLConnectors
internal import SQLEngine
internal import SQLLanguage
internal import SQLPython

extension QueryPlan {
    /// Applies the query's settings to a job, and adds its operators and sinks.
    /// - Parameters:
    ///   - directory: Python modules are relative to it.
    ///   - tables: afterwards lists the topics that must be compacted.
    ///   - select: adds the sink of a `SELECT`, which is refused without it.
    func addNodes(
        to job: Job, directory: String, defersResults: Bool = false,
        tables: SQLTables = SQLTables(), select: ((RowStream, QueryBuilder) -> Void)? = nil
    ) throws(ScriptError) {
        job.idleTimeout = settings.isBounded ? nil : settings.idleTimeout.map { .milliseconds($0) }
        job.badRecords = settings.keepsBadRecords ? .deadLetter : .stop
        if settings.keepsStateOnDisk { job.state = .rocksDB() }
        let zone: ZoneRules
        do { zone = try ZoneRules.load(settings.timeZone) } catch {
            throw ScriptError("invalid 'table.local-time-zone': \(error)")
        }
        let python = PythonRuntime(directory: directory, settings: settings)
        let context = QueryContext(settings: settings, zone: zone, defersResults: defersResults) {
            python.makeHost()
        }
        let builder = QueryBuilder(job: job, query: context, connectors: tables)
        for output in outputs {
            if let table = output.table {
                builder.sinkName = table.name.text
                do { try tables.addSink(table, of: output.relation, to: builder) } catch {
                    throw error.located(at: table.name.position)
                }
            } else if let select {
                select(try builder.stream(of: output.relation), builder)
            } else {
                throw ScriptError(
                    "a job needs a sink; write INSERT INTO name SELECT …, or run the query with "
                        + "`millrace sql`", at: output.relation.position)
            }
        }
    }
}
