@preconcurrency internal import Glibc
internal import MillraceBase
internal import MillraceStreams

/// Starts an interpreter with the package `_millrace`, whose `__main__.py` dispatches on the role.
package struct PythonLauncher {
    /// What the process does. The raw values are the keys of `ROLES` in `__main__.py`.
    package enum Role: String {
        case sql, udf, source, tables, hdfs, program, sink, syntax, version, pack, unpack, prepare
    }

    /// Why no process has started.
    package enum Failure: Error {
        /// The interpreter cannot be executed, with this error number.
        case interpreter(Int32)
        /// Another cause, as a complete message.
        case setup(String)
    }

    private static let firstDescriptor: Int32 = 3

    private let interpreter: String
    private let role: Role
    private let arguments: [String]

    /// - Parameter interpreter: a path, or a command name that is looked up in `PATH`.
    package init(_ interpreter: String, role: Role, arguments: [String]) {
        self.interpreter = interpreter
        self.role = role
        self.arguments = arguments
    }

    /// Starts a child without input, in its own process group, which Ctrl-C does not reach.
    /// - Parameter descriptors: become its descriptors 3, 4 and so on.
    /// - Returns: its process id.
    package func spawn(descriptors: [Int32] = []) throws(Failure) -> Int32 {
        let code = try PythonPackage()
        // The archive and the copies cannot be overwritten while the descriptors are assigned.
        let unassigned = Self.firstDescriptor + Int32(descriptors.count)
        let archive = try code.openArchive(minimum: unassigned)
        let copies = descriptors.map { fcntl($0, F_DUPFD_CLOEXEC, unassigned) }
        defer { for copy in copies + [archive] { close(copy) } }
        guard !copies.contains(-1) else { throw .interpreter(EMFILE) }

        var start = ProcessStart(
            command(code, archive: archive),
            descriptors: zip(Self.firstDescriptor..., copies).map { ($0, .copy($1)) }
                + [(archive, .copy(archive)), (STDIN_FILENO, .nothing)])
        // Standard output carries query results or a bundle. Only a sink may add to it.
        if role != .sink { start.descriptors.append((STDOUT_FILENO, .copy(STDERR_FILENO))) }
        start.environment = environment
        start.blockedSignals = []
        start.hasOwnGroup = true
        guard let process = start.spawn() else { throw .interpreter(errno) }
        return process
    }

    /// Replaces this process by the interpreter.
    /// - Parameter descriptor: stays open, with its number.
    package func execute(keeping descriptor: Int32) throws(Failure) -> Never {
        let code = try PythonPackage()
        let archive = try code.openArchive(minimum: Self.firstDescriptor)
        for kept in [archive, descriptor] { _ = fcntl(kept, F_SETFD, 0) }
        execvp(interpreter, command(code, archive: archive).map { strdup($0) } + [nil])
        let error = errno
        close(archive)
        throw .interpreter(error)
    }

    private func command(_ code: PythonPackage, archive: Int32) -> [String] {
        // These roles run none of the user's code, so they ignore the user's Python settings.
        let options = [.syntax, .pack, .unpack].contains(role) ? ["-I", "-c"] : ["-c"]
        return [interpreter] + options + [code.boot, "\(archive)", role.rawValue] + arguments
    }

    private var environment: [String] {
        // Without a seed, a function's strings would have other hashes in each process.
        let seed = getenv("PYTHONHASHSEED").flatMap { UInt32(String(cString: $0)) }
        let needsSeed = [.sql, .udf, .source].contains(role) && seed == nil
        var variables = needsSeed ? ["PYTHONHASHSEED=0"] : []
        var next = environ
        while let variable = next.pointee {
            let text = String(cString: variable)
            if !needsSeed || !text.hasPrefix("PYTHONHASHSEED=") { variables.append(text) }
            next += 1
        }

        // Python's zoneinfo then finds the same zones as the engine.
        let zones = ZoneRules.searchPath.filter { $0.hasPrefix("/") && access($0, F_OK) == 0 }
        let hasBundledZones = zones.contains { $0 != ZoneRules.systemDirectory }
        if hasBundledZones, getenv("PYTHONTZPATH") == nil {
            variables.append("PYTHONTZPATH=" + zones.joined(separator: ":"))
        }
        return variables
    }
}
