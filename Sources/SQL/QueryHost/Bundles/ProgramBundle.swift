internal import Glibc
package import MillraceClient
internal import MillraceRuntime
internal import MillraceStreams
internal import SQLValues

/// The bundle of a PySpark job: the program's source, its Python files and its settings.
package struct ProgramBundle: Sendable {
    /// The working directory, which has the files.
    package let directory: String
    package let program: String
    package let python: String
    package let pythonFiles: [String]
    package let settings: [String: String]
    /// The defaults of the settings that shape the job's state and output.
    package let pinnedSettings: [String: String]
    /// Removed settings that the program may set without failing.
    package let ignoredSettings: Set<String>
    /// Changes with the Python files.
    package let codeDigest: String

    /// Writes a bundle to standard output. Each file or directory ships under its own name.
    package static func write(
        program: String, python: String, pythonFiles: [String], settings: [String: String],
        dependencies: JobDependencies
    ) throws(HostError) {
        let base = try BundleTransfer.workingDirectory()
        var bundle = JobBundle()
        var files = BundleFiles(base: base)
        func add(_ path: String) throws(HostError) -> String {
            guard ![nil, ".", ".."].contains(path.split(separator: "/").last) else {
                throw .usage("--py-files has '\(path)'; give the directory by its name")
            }
            return try files.add(path.hasPrefix("/") ? path : "\(base)/\(path)")
        }
        bundle.scriptName = try add(program)
        for path in pythonFiles {
            bundle.listedFiles.append(try add(String(path.trimmingPrefix("file://"))))
        }
        let workerPath = try BundleTransfer.workerPath(ofInterpreter: python)
        bundle.interpreter = dependencies.archivedPath(python) ?? workerPath
        bundle.settings = settings
        bundle.settings[JobBundle.registryKey] =
            RegistryAccess.ofShell.url ?? dependencies.previous?.settings[JobBundle.registryKey]
        if let previous = dependencies.previous { bundle.pins = previous.bundle.pins }
        try BundleTransfer.write(try dependencies.encode(bundle, with: files), after: "")
    }

    /// Reads a bundle, and enters the directory of its files.
    /// - Parameter unpacks: False in a child process, which is in that directory already.
    package init(path: String, unpacks: Bool) throws(HostError) {
        let directory = try BundleTransfer.workingDirectory() + (unpacks ? "/bundle" : "")
        let bundle = try JobDependencies.install(
            try BundleTransfer.read(path, into: unpacks ? directory : nil), in: directory,
            unpacks: unpacks)
        guard chdir(directory) == 0 else { throw .system("cannot enter \(directory)") }
        self.directory = directory
        program = "\(directory)/\(bundle.scriptName)"
        python = bundle.interpreter
        settings = bundle.settings.filter { $0.key != JobBundle.registryKey }
        if let url = bundle.settings[JobBundle.registryKey] {
            setenv("MILLRACE_SCHEMA_REGISTRY", url, 1)
        }
        if let file = environmentVariable("MILLRACE_CA") {
            setenv("MILLRACE_SCHEMA_REGISTRY_CA", file, 0)
        }
        pinnedSettings = bundle.pins.settings
        ignoredSettings = bundle.ignoredSettings
        codeDigest = Manifest.hash(bundle.codeHashes)
        pythonFiles = bundle.listedFiles.map { "\(directory)/\($0)" }
    }

    /// Makes a client log in as the job, if the worker has given the process a token.
    package static func logIn(_ client: inout ClientSettings) {
        JobLoginVariables.apply(to: &client, variable: environmentVariable)
    }
}
