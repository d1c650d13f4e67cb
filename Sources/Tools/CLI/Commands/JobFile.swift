internal import CommandIO
internal import MillraceBase
internal import MillraceSchemaClient
internal import Workers

/// The FILE of `job submit` and `job upgrade`: an executable, or a SQL script or a PySpark
/// program as a bundle.
struct JobFile {
    /// The flags for what a job's Python code needs on the workers.
    static let dependencyFlags = [
        Flag(
            "requirements", .file,
            "Install the packages of this pip requirements file on the workers"),
        Flag(
            "files", .text("PATH[#NAME][,...]"), repeated: true,
            "Copy these files or directories into the job's working directory"),
        Flag(
            "archives", .text("PATH[#NAME][,...]"), repeated: true,
            "Unpack these zip or tar files into the job's working directory"),
    ]

    let executable: Executable
    /// The names of the `dependencyFlags` that were given.
    let givenFlags: [String]
    /// The job's name unless `--name` is given.
    let defaultName: String
    /// The schema registry of a Swift job. A script's bundle has its own.
    private var registry: (url: String, isFlag: Bool)?

    /// - Parameters:
    ///   - arguments: The job's arguments. Those of a SQL script are checked.
    ///   - name: The job's name, if the command has one.
    ///   - previous: The path of the bundle that supplies what the flags leave out.
    init(
        _ path: String, _ invocation: Invocation, arguments: [String] = [], name: String? = nil,
        previous: String? = nil
    ) throws(CLIError) {
        let file = path.split(separator: "/").last.map(String.init) ?? ""
        let failure = "\(path) was not submitted"
        givenFlags = Self.dependencyFlags.map(\.name).filter(invocation.has)
        let dependencies = givenFlags.flatMap { name in
            invocation.all(name).flatMap { ["--\(name)", $0] }
        }
        func keeping(_ flags: [String]) -> [String] {
            guard let previous else { return [] }
            let shared = invocation.has("drop-dependencies") ? [] : Self.dependencyFlags.map(\.name)
            return ["--previous", previous]
                + (shared + flags).filter { !invocation.has($0) }.flatMap { ["--keep", $0] }
        }

        if file.lowercased().hasSuffix(".py") {
            try invocation.exportRegistry(connection: [])
            var words = ["spark-bundle", path] + (try SparkCommand.bundleArguments(of: invocation))
            if let found = SparkCheckpointSearch.value(forProgram: path, words: words + arguments) {
                words += ["--conf", "\(SparkCheckpointSearch.setting)=\(found)"]
            }

            words += keeping(["python", "py-files"])
            words += invocation.all("unset").flatMap { ["--unset", $0] }
            executable = Executable(
                bundle: try SQLProgram.output(of: words + dependencies, failure: failure),
                isProgram: true, hasDependencies: !dependencies.isEmpty)
            defaultName = String(file.dropLast(3))
            return
        }
        if let interval = invocation.text("interval") {
            throw .usage("a SQL or Swift job takes --interval after --: -- --interval \(interval)")
        }
        if let flag = (SparkCommand.jobFlags.map(\.name) + ["unset"]).first(where: invocation.has) {
            throw .usage("--\(flag) applies only to a PySpark program, whose name ends in .py")
        }
        guard file.lowercased().hasSuffix(".sql") else {
            if let flag = dependencies.first {
                throw .usage("\(flag) applies only to a PySpark program or a SQL script")
            }
            executable = try attempt { try Executable(path: path) }
            defaultName = file
            // Only a job with MillraceSchemaFormats has this text. An older one rejects the flag.
            if let client = try invocation.registryIfConfigured(),
                executable.bytes.contains(text: RegistryClient.loginVariable)
            {
                registry = (client.urls.joined(separator: ","), invocation.has("schema-registry"))
            }
            return
        }
        let job = name.map { ["--job", $0] } ?? []
        let options = try job + dependencies + keeping([]) + invocation.prepareSQLProgram()
        // The first line is the script's `pipeline.name`.
        var output = try SQLProgram.output(
            of: ["job-bundle", path] + options + ["--"] + arguments, failure: failure)
        let declared = Array(output.prefix { $0 != UInt8(ascii: "\n") })
        output.removeFirst(min(declared.count + 1, output.count))
        executable = Executable(bundle: output, hasDependencies: !dependencies.isEmpty)
        defaultName =
            declared.isEmpty ? String(file.dropLast(4)) : String(decoding: declared, as: UTF8.self)
    }

    /// The job's arguments with the schema registry. Only the flag overrides one that they name.
    func completed(_ arguments: [String]) -> [String] {
        let isNamed = arguments.contains { $0.hasPrefix("--schema-registry") }
        guard let (url, isFlag) = registry, isFlag || !isNamed, arguments.last != url else {
            return arguments
        }
        return arguments + ["--schema-registry", url]
    }

    /// The record of a new job that runs this file.
    func record(name: String, arguments: [String], processes: Int, worker: String?) -> JobRecord {
        var record = JobRecord(
            name: name, executable: executable.hash, size: executable.bytes.count,
            arguments: completed(arguments), processes: processes,
            submitted: SystemClock.milliseconds(),
            worker: worker)
        record.isBundle = executable.isBundle
        record.isProgram = executable.isProgram
        record.hasDependencies = executable.hasDependencies
        record.dependencyFlags = givenFlags
        record.refusesTemporaryOutput = true
        return record
    }
}
