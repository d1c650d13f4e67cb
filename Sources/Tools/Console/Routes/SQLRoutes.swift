internal import MillraceAuth
internal import MillraceBase
internal import MillraceClient
internal import Operations
internal import Workers

/// How the console starts the process of a SQL query.
package struct SQLOptions: Sendable {
    /// The connection flags for `millrace-sql`.
    package var connection: [String] = []
    /// The console's environment, which a `--command-config` file can refer to.
    package var environment: [String: String] = [:]
    package var timeout = Duration.seconds(600)
    package var memoryMiB = 1024
    package var rows = 10_000

    package init() {}
}

/// The API endpoints of the SQL page. The console itself never parses SQL.
struct SQLRoutes: Sendable {
    private let options: ConsoleOptions
    private let processes = TaskLimit(8, of: "SQL queries", remedy: "cancel one, or retry later")

    init(_ options: ConsoleOptions) { self.options = options }

    var all: [Route] {
        [
            .query("sql/query", parameters: ["sql", "bounded"]) { try await query($0, $1, $2) },
            .write("sql/submit", parameters: ["sql", "name", "processes", "dry_run"]) {
                try await submit($0, $1)
            },
            .read("sql/functions") { _, cluster in
                var list = JSONValue.list([])
                _ = try await run("functions", "", cluster) { _, json in list = .raw(json) }
                return list
            },
        ]
    }

    private func query(
        _ parameters: Parameters, _ cluster: ClusterOperations, _ stream: any EventStream
    ) async throws {
        let limit = try await run(
            options.allowsWrites ? "write" : "read", parameters.required("sql"), cluster,
            isBounded: parameters.flag("bounded")
        ) { try await stream.send($0, .raw($1)) }
        if let limit { try await stream.send("limit", .object([("message", .text(limit))])) }
        try await stream.send("end", .object([]))
    }

    private func submit(_ parameters: Parameters, _ cluster: ClusterOperations) async throws
        -> JSONValue
    {
        let name = try parameters.required("name")
        let isDry = try parameters.flag("dry_run")
        let count = try parameters.integer("processes", in: 1...JobRecord.processesMax) ?? 1
        var bundle = [UInt8]()
        var warnings = [JSONValue]()
        let script = try parameters.required("sql")
        let limit = try await run("bundle", script, cluster, job: name) { event, json in
            let value = JSONTree(Array(json.utf8)[...], depthMax: 2)
            var message = value?["message"]?.text ?? ""
            if let line = value?["line"]?.integer, let column = value?["column"]?.integer {
                message = "line \(line), column \(column): \(message)"
            }
            switch event {
            case "bundle": bundle = value?.text.flatMap { [UInt8](hexText: $0) } ?? []
            case "error": throw OperationError(message, .invalid)
            default: warnings.append(.text(message))
            }
        }
        if let limit { throw OperationError(limit, .rejected) }
        try await cluster.submitScript(bundle, name: name, processes: count, dryRun: isDry)
        return .object([
            ("name", .text(name)), ("processes", JSONValue(count)), ("warnings", .list(warnings)),
            ("dry_run", .boolean(isDry)),
        ])
    }

    /// - Returns: a message if the process was stopped at its time or memory limit.
    private func run(
        _ action: String, _ script: String, _ cluster: ClusterOperations, isBounded: Bool = false,
        job: String? = nil, receive: (String, String) async throws -> Void
    ) async throws -> String? {
        guard !script.utf8.contains(0) else {
            throw OperationError("the script contains a NUL character; remove it", .invalid)
        }
        let sql = options.sql
        let settings = cluster.settings
        var query = RestrictedQuery(memoryMax: sql.memoryMiB << 20, timeout: sql.timeout)
        // The brokers that the console was started with may be down.
        query.arguments =
            [action, "\(sql.rows)"] + sql.connection + [
                "--bootstrap-server", settings.knownServers,
            ]
        if settings.tls != nil { query.arguments.append("--tls") }
        if isBounded { query.arguments.append("--bounded") }
        query.environment = sql.environment.merging(["MILLRACE_QUERY": script]) { $1 }
        query.environment["MILLRACE_QUERY_JOB"] = job?.utf8.contains(0) == true ? nil : job
        query.environment["MILLRACE_SECRETS_DIR"] = nil
        query.environment["MILLRACE_GCP_SERVICE_ACCOUNT"] = nil
        query.environment.merge(options.registryVariables(for: cluster)) { $1 }
        if options.usesSASLLogin {
            guard case .password(let user, .text(let password)) = settings.sasl?.source else {
                throw APIError.loginRequired
            }
            query.environment["MILLRACE_QUERY_USER"] = user
            query.environment["MILLRACE_QUERY_PASSWORD"] = password
        }
        try processes.enter()
        defer { processes.leave() }
        let limit: String
        switch try await query.run(receive) {
        case .done: return nil
        case .timedOut: limit = "time limit of \(sql.timeout.components.seconds) s (--sql-timeout)"
        case .outOfMemory: limit = "memory limit of \(sql.memoryMiB) MiB (--sql-memory-mb)"
        case .crashed(let cause):
            throw OperationError(
                "the query's process failed, possibly at its memory limit of \(sql.memoryMiB) MiB "
                    + "(--sql-memory-mb): \(cause)")
        }
        return "the query was stopped at the \(limit); narrow it, or submit it as a job"
    }
}
