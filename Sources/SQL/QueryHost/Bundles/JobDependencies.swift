internal import Glibc
internal import MillraceBase
package import SQLEngine
package import SQLPython

/// The `--files`, `--archives` and `--requirements` of a job.
///
/// A file is stored in the bundle under its name. An archive is stored as `.millrace/archives/NAME`
/// and unpacked at each start. `.millrace/requirements` has the normalized requirements with their
/// local wheels. The Python modules in _millrace/jobs read all of these formats.
package struct JobDependencies {
    private typealias Item = (path: String, name: String)

    package static let directory = ".millrace"

    private var files: [Item] = []
    private var archives: [Item] = []
    private var requirements: String?
    package private(set) var previous: PreviousBundle?
    /// The names of the flags whose values come from `previous`.
    private var kept: Set<String> = []

    package init() {}

    package var isEmpty: Bool { files.isEmpty && archives.isEmpty && requirements == nil }

    // MARK: Submission

    /// Adds a flag's value.
    /// - Returns: false if the flag is not one of the three, `--previous` or `--keep`.
    package mutating func take(_ flag: String, _ value: String) throws(HostError) -> Bool {
        switch flag {
        case "--files": files += try Self.items(value, of: flag)
        case "--archives": archives += try Self.items(value, of: flag)
        case "--requirements": requirements = value
        case "--previous": previous = try PreviousBundle(path: value)
        case "--keep": kept.insert(value)
        default: return false
        }
        return true
    }

    /// The previous bundle, if an upgrade keeps its value of a flag.
    package func source(of flag: String) -> PreviousBundle? { kept.contains(flag) ? previous : nil }

    private var keptFiles: [Item] {
        guard let old = source(of: "files") else { return [] }
        return old.bundle.dataFiles.map { ("\(old.directory)/\($0)", $0) }
    }

    private var keptArchives: [Item] {
        guard let old = source(of: "archives") else { return [] }
        return old.bundle.archives.map { ("\(old.directory)/\(Self.directory)/archives/\($0)", $0) }
    }

    /// Parses `PATH[#NAME],...`.
    private static func items(_ list: String, of flag: String) throws(HostError) -> [Item] {
        var items: [Item] = []
        for var text in list.split(separator: ",").map({ $0.drop { $0 == " " } }) {
            while text.last == " " { text.removeLast() }
            let path = String(text.prefix { $0 != "#" }.trimmingPrefix("file://"))
            guard !path.contains("://") else {
                throw .usage(
                    "\(flag) does not support \(path.prefix { $0 != ":" }) URLs; download the "
                        + "file, and give its path")
            }
            guard access(path, R_OK) == 0 else {
                throw .usage("\(flag): cannot read '\(path)': \(errorText(errno))")
            }
            let alias = text.drop { $0 != "#" }.dropFirst()
            let name = String(alias.isEmpty ? path.split(separator: "/").last ?? "" : alias)
            guard !["", ".", "..", directory].contains(name), !name.utf8.contains(0x2F),
                name.utf8.count <= 255
            else {
                throw .usage(
                    "\(flag): '\(name)' is not a valid name in the job's working directory; write "
                        + "\(path)#NAME with a plain file name")
            }
            items.append((path, name))
        }
        return items
    }

    /// The bundle's path of an interpreter in an archive, such as `./environment/bin/python`.
    package func archivedPath(_ interpreter: String) -> String? {
        let path = interpreter.trimmingPrefix("./")
        let isArchived = (archives + keptArchives).contains { path.hasPrefix("\($0.name)/") }
        return isArchived ? String(path) : nil
    }

    /// Checks the dependencies, and encodes the bundle with them.
    package func encode(_ bundle: JobBundle, with others: BundleFiles) throws(HostError)
        -> ValueWriter
    {
        var bundle = bundle
        var all = others
        for (path, name) in files + keptFiles { try all.add(path, as: name) }
        for (path, name) in archives + keptArchives {
            let isTaken = [Array(all.sources.keys), Array(all.directories)].joined()
                .contains { $0.prefix { $0 != "/" } == name }
            guard !isTaken else {
                throw .usage(
                    "--archives: the job already has a file '\(name)'; write \(path)#NAME with "
                        + "another name")
            }
            try all.add(path, as: "\(Self.directory)/archives/\(name)")
        }
        if let name = all.directories.first(where: { all.sources[$0] != nil }) {
            throw .usage("a file and a directory would both ship as \(name); rename one with #NAME")
        }
        bundle.dataFiles = (files + keptFiles).map(\.name)
        bundle.archives = Set((archives + keptArchives).map(\.name)).sorted()
        bundle.hasRequirements = requirements != nil
        if let old = source(of: "requirements"), old.bundle.hasRequirements {
            let path = "\(Self.directory)/requirements"
            try all.add("\(old.directory)/\(path)", as: path)
            bundle.hasRequirements = true
        }
        guard requirements != nil || !archives.isEmpty else { return try bundle.encoded(with: all) }

        let parent = environmentVariable("TMPDIR") ?? "/tmp"
        let prefix = "\(parent)/millrace-requirements-"
        guard let packed = SystemFiles.createTemporaryDirectory(prefix: prefix) else {
            throw .system("cannot create a directory in \(parent)")
        }
        defer { SystemFiles.remove(packed) }
        let arguments = [packed, requirements.map { "=\($0)" } ?? ""] + archives.map(\.path)
        // A path from the cluster is never run on this machine.
        let python = source(of: "python") == nil ? bundle.interpreter : "python3"
        guard try PythonTool.run(.pack, arguments, with: python) else {
            throw HostError(
                "--requirements and --archives require Python 3.9 or later on this machine; "
                    + "install it, or select it with --python")
        }
        if requirements != nil { try all.add(packed, as: "\(Self.directory)/requirements") }
        return try bundle.encoded(with: all)
    }

    // MARK: Workers

    /// Completes the directory of an unpacked bundle, and sets this process's variables.
    /// - Parameter unpacks: False in a child of a process that has done that.
    /// - Returns: the bundle with the interpreter to use.
    package static func install(
        _ bundle: JobBundle, in directory: String, unpacks: Bool = true
    ) throws(HostError) -> JobBundle {
        var bundle = bundle
        let environment = bundle.hasRequirements ? environmentVariable(environmentKey) : nil
        if let environment {
            bundle.interpreter = "\(environment)/bin/python"
        } else if bundle.interpreter.contains("/"), !bundle.interpreter.hasPrefix("/") {
            bundle.interpreter = "\(directory)/\(bundle.interpreter)"
        }
        guard unpacks else { return bundle }
        setenv("MILLRACE_JOB_FILES", directory, 1)
        if let environment {
            setenv("PATH", "\(environment)/bin:\(environmentVariable("PATH") ?? "")", 1)
        }
        // As in Spark, a script among the files can be executed.
        for name in bundle.dataFiles { chmod("\(directory)/\(name)", 0o700) }
        guard !bundle.archives.isEmpty else { return bundle }
        guard try PythonTool.run(.unpack, [directory] + bundle.archives, with: bundle.interpreter)
        else {
            throw HostError("cannot unpack --archives without Python 3.9 or later; \(workerFix)")
        }
        return bundle
    }

    /// Names the environment that the worker has prepared.
    private static let environmentKey = "MILLRACE_JOB_ENVIRONMENT"
    private static let workerFix =
        "run `millrace cluster deploy` again, or /usr/share/millrace/install-python as root on "
        + "the worker"

    package static func describe(
        _ failure: PythonLauncher.Failure, of python: String, isProgram: Bool
    ) -> HostError {
        switch failure {
        case .setup(let message): return HostError(message)
        case .interpreter(let error):
            let setting = isProgram ? "--python" : "'python.executable'"
            let fix =
                python == "python3"
                ? workerFix
                : "set \(setting) to a path on the workers that the job's user can run, or omit it"
            return HostError("cannot start \(python): \(errorText(error)); \(fix)")
        }
    }
}
