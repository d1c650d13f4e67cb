internal import MillraceBase
internal import MillraceConfig

/// Runs `millrace-sql job-prepare`, which checks that this worker can start a bundle.
extension JobLauncher {
    /// The worker's variables that pip gets, in addition to `PIP_*`.
    private static let networkVariables: Set = [
        "HTTP_PROXY", "HTTPS_PROXY", "ALL_PROXY", "NO_PROXY", "SSL_CERT_FILE", "SSL_CERT_DIR",
        "REQUESTS_CA_BUNDLE", "NETRC",
    ]

    /// Starts a preparation. Its result is posted once, also if it cannot start.
    /// - Parameter tail: The job's log, which gets the output of a failure.
    func prepare(_ number: Int, _ record: JobRecord, output tail: LogTail) -> ChildProcess? {
        let folder: JobFolder
        let program: String
        let cache: String
        let user: JobUser?
        do throws(PoolError) {
            try requireDiskSpace()
            try requireIsolation(of: record)
            program = try sqlProgram()
            user = try users?.user(of: record.name)
            cache = try environments.prepare(record.name, for: user)
            folder = try self.folder(number, record, for: user)
        } catch {
            post(.prepared(number, environment: nil, failure: "\(error)"))
            return nil
        }
        let plan = ChildPlan(
            program: program,
            arguments: [
                "job-prepare", folder.executable, record.isProgram ? "spark" : "sql", cache,
            ], environment: pipVariables.merging(variables(in: folder)) { $1 },
            directory: folder.path, user: user, memory: memory,
            processors: settings.processors, firstProcessor: number * settings.processors)
        let output = LogTail(bytesPerLine: LogTail.longLineBytesMax)
        let confined = isolated(plan, allowing: [folder.path, cache])
        return ChildProcess(confined, lines: { output.add($0, of: number) }) {
            [environments, post] exit in
            let how = output.end(of: number, exit, in: ExitCause.Context())
            let lines = (output.takeChanged()?.last ?? []).dropLast()
            let prefix = PythonEnvironments.linePrefix
            let name = lines.last { $0.hasPrefix(prefix) }.map { String($0.trimmingPrefix(prefix)) }
            var failure: String?
            if exit != .code(0) {
                failure = String(how.trimmingPrefix("exited with code 1: millrace: error: "))
                for line in lines where !line.hasPrefix(prefix) {
                    tail.add(Array("\(line)\n".utf8), of: number)
                }
            }
            do throws(PoolError) {
                if let name {
                    try environments.adopt(name, of: record.name, from: folder.path, builtBy: user)
                }
            } catch { failure = "\(error)" }
            folder.remove()
            let environment = name.map { "\(record.name)/\($0)" }
            post(.prepared(number, environment: environment, failure: failure))
        }
    }

    private var pipVariables: [String: String] {
        let own = ProcessEnvironment.variables()
        var variables = own.filter {
            $0.key.hasPrefix("PIP_") || Self.networkVariables.contains($0.key.uppercased())
        }
        // Another user could not read the worker's ~/.config/pip.
        if users == nil {
            variables["XDG_CONFIG_HOME"] =
                own["XDG_CONFIG_HOME"] ?? own["HOME"].map { "\($0)/.config" }
        }
        return variables
    }
}
