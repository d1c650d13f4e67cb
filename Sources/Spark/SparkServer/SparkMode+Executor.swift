@preconcurrency internal import Glibc
internal import MillraceBase
internal import MillraceStreamCore
internal import QueryHost
internal import SQLPython
internal import SQLValues
internal import SparkConnectors
internal import SparkKernels
internal import SparkML
internal import SparkPlans
internal import SparkRuntime

/// The processes of a job that has more than one.
extension SparkMode {
    /// - Parameter bundle: The path of the bundle, whose name is its digest.
    /// - Returns: nil without a pool key.
    static func processes(
        _ role: JobProcesses.Role, _ options: ServerOptions, bundle: String, version: String
    ) -> JobProcesses? {
        guard role.hasKey else {
            Console.warn(
                "the job runs in one process, because this worker has no pool key; `millrace job "
                    + "describe` names the command that adds it")
            return nil
        }
        let build = ProcessHeartbeat.Build(
            millrace: version, python: pythonVersion(of: options.interpreter),
            bundle: String(bundle.split(separator: "/").last ?? ""))
        return JobProcesses(role, job: options.name ?? "spark", build: build)
    }

    /// The interpreter's major and minor version, which pickled functions depend on.
    private static func pythonVersion(of interpreter: String) -> String {
        let missing = "(none: cannot run \(interpreter))"
        guard let (own, other) = try? PythonLink.pair() else { return missing }
        defer { close(own.descriptor) }
        let child = try? PythonLauncher(interpreter, role: .version, arguments: []).spawn(
            descriptors: [other.descriptor])
        close(other.descriptor)
        guard let child else { return missing }
        var text = [UInt8](repeating: 0, count: 64)
        let count = read(own.descriptor, &text, 64)
        ProcessStart.wait(for: child)
        return count > 0 ? String(decoding: text[..<count], as: UTF8.self) : missing
    }

    /// Runs lanes for the job's driver until a signal arrives, and exits.
    static func runExecutor(_ options: ServerOptions) throws(HostError) -> Never {
        guard let processes = options.job?.processes else {
            throw HostError("an executor requires the pool key")
        }
        Interrupt.watch()
        FormatSources.prepareExecutor()
        let config = try options.sessionConfig()
        let server = prepareProcess(options, config)
        let session = SessionData(id: "", server: server, config: config)
        let service = ExecutorService(
            processes, python: session.pool, in: server.queries, settings: session.settings
        ) {
            task, team in
            try SharedFit.follow(task, in: team) { memoryBytes, check in
                var resources = session.settings.resources
                resources.memory = memoryBytes
                return TrainingLimits(resources, check)
            }
        } replay: { recipe, modules in
            try session.artifacts.add(modules: modules)
            return try PlanReplay(recipe, in: session) { recorded in
                let config = SessionConfig(recorded: recorded)
                return (config.querySettings, config.impliedANSI, Variables { config[$0] })
            }
        }
        service.serve { Interrupt.isSet }
        session.pool.close()
        _exit(0)
    }
}
