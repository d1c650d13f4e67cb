internal import Glibc
internal import MillraceBase
package import SQLEngine
internal import SQLPython

/// Passes bundles to `millrace job`, and takes them from a worker.
package enum BundleTransfer {
    /// A relative path would refer to the bundle's directory on the worker.
    package static func workerPath(ofInterpreter path: String) throws(HostError) -> String {
        path.contains("/") && !path.hasPrefix("/") ? "\(try workingDirectory())/\(path)" : path
    }

    package static func write(_ encoded: ValueWriter, after text: String) throws(HostError) {
        guard SystemFiles.write(Array(text.utf8), to: STDOUT_FILENO),
            SystemFiles.write(UnsafeRawBufferPointer(encoded.bytes), to: STDOUT_FILENO)
        else {
            throw HostError("cannot write the bundle: \(errorText(errno))")
        }
    }

    package static func workingDirectory() throws(HostError) -> String {
        guard let path = SystemFiles.workingDirectory else {
            throw HostError("cannot read the working directory: \(errorText(errno))")
        }
        return path
    }

    /// Reads a bundle. With a directory, it creates that with the bundle's files.
    package static func read(_ path: String, into directory: String?) throws(HostError) -> JobBundle
    {
        if let directory, mkdir(directory, 0o700) != 0 {
            throw HostError("cannot create \(directory): \(errorText(errno))")
        }
        return try BundleFiles.withContents(of: path) { bytes throws(HostError) in
            try JobBundle(bytes, unpackingInto: directory)
        }
    }

    /// Checks that this worker can start a bundle, builds its Python environment, and exits.
    /// - Parameter cache: The directory of the worker's environments.
    package static func prepare(
        _ path: String, isProgram: Bool, cache: String
    ) throws(HostError) -> Never {
        let directory = "\(try workingDirectory())/bundle"
        let bundle = try JobDependencies.install(try read(path, into: directory), in: directory)
        guard isProgram || bundle.usesPython else { _exit(0) }
        let entries = isProgram ? [bundle.scriptName] : bundle.signatures.keys.sorted()
        let arguments =
            [isProgram ? "spark" : "sql", directory, bundle.hasRequirements ? cache : ""]
            + [entries.joined(separator: "/")] + bundle.listedFiles
        let launcher = PythonLauncher(bundle.interpreter, role: .prepare, arguments: arguments)
        do { try launcher.execute(keeping: STDOUT_FILENO) } catch {
            throw JobDependencies.describe(error, of: bundle.interpreter, isProgram: isProgram)
        }
    }
}
