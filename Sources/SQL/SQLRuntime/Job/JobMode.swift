internal import CMillrace
internal import Glibc
internal import LaneHost
internal import Millrace
internal import MillraceBase
package import QueryHost
internal import SQLConnectors
internal import SQLEngine
internal import SQLLanguage
internal import SQLPython

/// Builds and runs the bundles of SQL jobs, for `millrace job` and the workers.
package enum JobMode {
    /// Rejects arguments with which the job would exit at each start.
    package static func check(arguments: [String]) throws(HostError) {
        do { try JobCommand.check(arguments) } catch { throw HostError(error.description) }
    }

    /// Validates a script. Writes a line with its `pipeline.name`, and then its bundle.
    /// - Parameter name: The job's name, if the command has one.
    package static func writeBundle(
        of path: String, name: String?, dependencies: JobDependencies, cluster: Cluster
    ) throws(HostError) {
        if let url = dependencies.previous?.settings[JobBundle.registryKey] {
            setenv("MILLRACE_SCHEMA_REGISTRY", url, 0)
        }

        let script = try Script(path: path)
        let fileName = path.split(separator: "/").last.map { String($0.dropLast(".sql".count)) }
        let (planner, plan) = try JobScript.submission(
            of: script, job: { name ?? $0 ?? fileName }, previous: dependencies.previous?.bundle,
            cluster: cluster)
        for warning in planner.warnings + planner.missingInputs() { Console.warn(warning) }
        let python = PythonRuntime(directory: script.directory, settings: plan.settings)
        var bundle = planner.bundle
        var files = BundleFiles(base: script.directory)
        for module in planner.modules.sorted() { try files.add(module) }
        for file in python.listedFiles { bundle.listedFiles.append(try files.add(file)) }
        guard dependencies.isEmpty || bundle.usesPython else {
            throw .usage(
                "--requirements, --files and --archives apply only to a script with Python "
                    + "functions, or with a Delta, MySQL, MongoDB or Elasticsearch table")
        }
        bundle.interpreter = try BundleTransfer.workerPath(ofInterpreter: python.interpreter)
        let declared = (plan.settings.jobName ?? "").escapedForDisplay()
        let needed = bundle.usesPython ? dependencies : JobDependencies()
        try BundleTransfer.write(try needed.encode(bundle, with: files), after: declared + "\n")
    }

    /// Unpacks a bundle in the working directory, which the worker deletes, and runs its script.
    package static func run(_ path: String, _ words: [String]) throws(HostError) -> Never {
        let directory = "\(try BundleTransfer.workingDirectory())/bundle"
        let bundle = try JobDependencies.install(
            try BundleTransfer.read(path, into: directory), in: directory)
        let (plan, compacted) = try JobScript(bundle, directory: directory).validate()
        try checkFunctions(of: bundle, PythonRuntime(directory: directory, settings: plan.settings))
        enlargeThreadStacks(scriptBytes: bundle.script.utf8.count)
        let secrets = SecretFiles(
            directory: (try? JobCommand.Arguments(words))?.values["--secrets-dir"]
                ?? environmentVariable("MILLRACE_SECRETS_DIR"))
        ProcessHeap.configureJob()
        let budget = MemoryLimit.process.bytes / 2
        let pool = MemoryPool(limit: budget, space: DiskSpace())
        Task {
            let code = await JobCommand.main(
                name: bundle.scriptName, words, compactedTopics: compacted
            ) { job in
                if job.registry?.url == nil {
                    job.registry?.url = bundle.settings[JobBundle.registryKey]
                }
                let tables = SQLTables(
                    secretsPlace: secrets.place, secrets: { try secrets.value(of: $0) })
                tables.isOwnCluster = bundle.isOwnCluster
                if !bundle.signatures.isEmpty {
                    tables.codeDigest = Manifest.hash(bundle.codeHashes)
                }
                try plan.addNodes(to: job, directory: directory, tables: tables)
                if !plan.settings.isStateBackendSet, job.state.provider == nil {
                    job.state.spillPool = pool
                }
            }
            exit(code)
        }
        while true {
            usleep(250_000)
            pool.limit = ProcessHeap.share(of: budget)
        }
    }

    /// Reports a missing interpreter or module at the start, and not at the first record.
    private static func checkFunctions(
        of bundle: JobBundle, _ python: PythonRuntime
    ) throws(HostError) {
        let paths = bundle.signatures.keys.sorted()
        let found: [PythonSignature]
        do { found = try python.signatures(of: paths) } catch { throw HostError(error.message) }
        for (path, signature) in zip(paths, found) where signature.text != bundle.signatures[path] {
            throw HostError(
                "the Python function '\(path)' has other annotations on this worker than at "
                    + "submission; install the same version, or list its module in 'python.files'")
        }
    }

    /// Gives all new threads, and so the lanes, enough stack for the script's expressions.
    ///
    /// Stacks count toward a worker's memory limit. They therefore grow with the script's length,
    /// which bounds the depth of its expressions and of its chain of operators.
    private static func enlargeThreadStacks(scriptBytes: Int) {
        // The Glibc module does not declare this GNU function.
        typealias SetDefault = @convention(c) (UnsafePointer<pthread_attr_t>) -> Int32
        guard let symbol = dlsym(nil, "pthread_setattr_default_np") else { return }
        var attributes = pthread_attr_t()
        pthread_attr_init(&attributes)
        defer { pthread_attr_destroy(&attributes) }
        let size = min(SQLLimits.stackBytes, (8 + scriptBytes / 1024) << 20)
        pthread_attr_setstacksize(&attributes, size)
        _ = unsafeBitCast(symbol, to: SetDefault.self)(&attributes)
    }
}
