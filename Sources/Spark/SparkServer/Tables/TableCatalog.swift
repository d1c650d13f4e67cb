internal import Glibc
internal import MillraceBase
internal import SQLLanguage
internal import SQLPython
internal import SQLValues
internal import SparkConnectors
internal import SparkPlans
internal import SparkRuntime
internal import SparkWire
internal import Synchronization

/// The permanent tables of a session. Python keeps them, in processes that are clients of the
/// session; _millrace/tables/worker.py describes the requests.
final class TableCatalog: Sendable {
    private let sessionID: String
    private let server: ServerContext
    private let pool: DataSourcePool
    /// What Python has asked to keep; nil before the first request.
    private let state = Mutex<String?>(nil)
    /// For each running request, the observed metrics of the session's queries since its start.
    private let observations = Mutex<[String: [[UInt8]]]>([:])

    init(sessionID: String, server: ServerContext) {
        self.sessionID = sessionID
        self.server = server
        pool = DataSourcePool(spark: server.options.interpreter, role: .tables)
    }

    /// Python runs the queries of a request, but the program waits for their observed metrics.
    func note(observation: [UInt8]) {
        observations.withLock { all in
            all = all.mapValues { $0.contains(observation) ? $0 : $0 + [observation] }
        }
    }

    func close() { pool.close() }

    func copy(from source: TableCatalog) {
        let copied = source.state.withLock { $0 }
        state.withLock { $0 = copied }
    }

    /// As in `SparkCatalog`. _millrace/tables/lookup.py keeps it in the state.
    var currentNamespace: [String] {
        let list = state.withLock { $0 }.flatMap(Parser.sparkJSON)?["current"]?.text
        return list.flatMap(Parser.sparkJSON)?.elements?.compactMap(\.text) ?? []
    }

    /// Whether there can be a permanent table. A program that has only views starts no process.
    func isInUse(_ config: SessionConfig) -> Bool {
        state.withLock { $0 != nil } || access("spark-warehouse", F_OK) == 0
            || config.values.keys.contains {
                $0.hasPrefix("spark.sql.catalog.")
                    || ["spark.sql.warehouse.dir", "spark.sql.defaultCatalog"].contains($0)
            }
    }

    /// - Parameter views: The names of the temporary views.
    /// - Returns: nil if the request does not concern a permanent table, or has no result.
    func send(
        _ operation: Unicode.Scalar, _ message: ArraySlice<UInt8>, views: [String] = [],
        of data: SessionData
    ) throws(SparkError) -> [UInt8]? {
        let scope = RequestScope.current
        let known = state.withLock { $0 }
        var call = DataSourceCall([
            "REMOTE": server.remote, "STATE": known ?? "",
            "SESSION": sessionID + (scope?.function?.copyID.map { "/" + $0 } ?? ""),
        ])
        call.add(settings: data.config.valuesAndPins, timeZone: data.settings.timeZone)
        call.add("VIEW", views)
        call["FUNCTION"] = scope?.function?.runID
        let batch = data.runningBatch
        call["BATCH"] = batch?.descriptionForFunction
        call.add("WRITTEN", batch?.written?.descriptions ?? [])
        call["CHECK"] = server.options.job?.isCheck == true ? "" : nil
        let words = try call.words()
        let id = Uuid.random().standardText
        observations.withLock { $0[id] = [] }
        defer { observations.withLock { $0[id] = nil } }

        var response: ArraySlice<UInt8>
        do {
            response = try pool.take(for: call) { scope?.isCancelled() ?? false }
                .send(operation, words, [message])
        } catch { throw SparkError(error) }
        for metrics in observations.withLock({ $0.removeValue(forKey: id) }) ?? [] {
            try reportingErrors { try ObservedMetrics.receive?(metrics) }
        }

        let new = String(decoding: response.takeFramed() ?? [], as: UTF8.self)
        if let written = batch?.written, let last = Parser.sparkJSON(new)?["written"]?.text {
            written.record(description: last)
        }
        // Another request may have changed the state meanwhile.
        state.withLock { if $0 == nil || new != known ?? "{}" { $0 = new } }
        return response.isEmpty ? nil : Array(response)
    }
}
