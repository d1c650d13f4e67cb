internal import MillraceBase
internal import MillraceRuntime
package import QueryHost
internal import SQLEngine
internal import SQLLanguage

/// Runs one request of the web console, and reports it with `QueryEvents`.
package struct RestrictedMode {
    /// What the console asks for.
    package enum Action: String {
        case read, write, bundle, functions
    }

    private let action: Action
    private let script: Script
    private let cluster: Cluster
    private let options: LocalQuery.Options
    private let rowsMax: Int

    package init(
        _ action: Action, text: String, cluster: Cluster, options: LocalQuery.Options, rowsMax: Int
    ) {
        self.action = action
        self.cluster = cluster
        self.options = options
        self.rowsMax = rowsMax
        script = Script(name: "console.sql", text: text)
    }

    package func run(isBounded: Bool) {
        CrashReport.install()
        Console.onMessage = { QueryEvents.send($1 ? "warning" : "note", message: $0) }
        do {
            guard action != .functions else {
                let entries = FunctionReference.sections.flatMap(\.entries)
                return QueryEvents.send(
                    "functions", entries.map { ["name": $0.name, "usage": $0.usage] })
            }
            try runStatements(isBounded: isBounded)
            if action == .bundle { try sendBundle() }
        } catch let error as ScriptError {
            QueryEvents.send("error", message: error.message, at: error.position)
        } catch {
            QueryEvents.send("error", message: (error as? HostError)?.message ?? "\(error)")
        }
    }

    /// For a bundle, the statements are only checked.
    private func runStatements(isBounded: Bool) throws {
        var settings = QuerySettings()
        settings.isBounded = isBounded
        let base = ShellEnvironment(cluster: cluster, directory: script.directory)
        let session = ScriptSession(environment: TopicsOnly(base: base), settings: settings)
        let statements = try Parser.statements(in: script.text)
        guard !statements.isEmpty else { throw ScriptError("the script has no statements") }
        try Script.checkOrder(of: statements)
        for statement in statements {
            do {
                try TopicsOnly.check(statement)
                let outcome = try session.execute(statement)
                if case .query(let plan) = outcome {
                    try TopicsOnly.check(plan, allowsWrites: action != .read)
                }
                guard action != .bundle else { continue }
                for warning in session.takeWarnings() {
                    QueryEvents.send("warning", message: warning.message, at: warning.position)
                }
                try show(outcome)
            } catch let error as ScriptError { throw error.located(at: statement.position) }
        }
    }

    private func show(_ outcome: ScriptSession.Outcome) throws {
        switch outcome {
        case .done: break
        case .list(let columns, let rows):
            QueryEvents.send(columns: columns.map { SQLField($0, .string) })
            QueryEvents.send("rows", rows)
        case .text(let text): QueryEvents.send("text", text)
        case .explanation(let plan):
            plan.warnings.forEach(Console.warn)
            QueryEvents.send("text", plan.explanation)
        case .query(let plan):
            plan.warnings.forEach(Console.warn)
            var options = options
            // The console's limits apply to one lane that keeps its state in memory.
            options.resources.lanes = 1
            options.resources.state = .memory
            options.output = plan.outputs.first { $0.table == nil }.map {
                QueryEvents($0.relation, isBounded: plan.settings.isBounded, rowsMax: rowsMax)
            }
            try LocalQuery(plan, options: options, cluster: cluster, directory: script.directory)
                .run()
        }
    }

    private func sendBundle() throws(HostError) {
        let planner = try JobScript.submission(
            of: script, job: { _ in environmentVariable("MILLRACE_QUERY_JOB") }, previous: nil,
            cluster: cluster
        ).planner
        for warning in planner.warnings + planner.missingInputs() { Console.warn(warning) }
        let encoded = try planner.bundle.encoded(with: BundleFiles(base: script.directory))
        QueryEvents.send("bundle", encoded.bytes.hexText)
    }
}
