internal import Glibc
internal import LaneHost
internal import MillraceBase
internal import QueryHost
internal import SQLPython
internal import SparkRuntime
internal import SparkWire

/// Runs the program of `spark submit`.
///
/// The command's process becomes the Python interpreter, so that its input, signals and exit status
/// need no forwarding. The server is its child, and exits when their socket closes. A Python
/// process can also start that child itself; see _millrace/spark/attached.py.
enum Launcher {
    /// Marks the server's process, and holds its end of the socket.
    private static let variable = "MILLRACE_SPARK_LINK"
    /// The time in which the queries must stop after the program has ended.
    private static let stopSeconds: UInt32 = 5
    /// A job that misses this limit runs again. Workers wait for 30 seconds.
    private static let jobStopSeconds: UInt32 = 25
    /// The program decides what these signals mean. Its handler may still stop queries.
    private static let shielded = [SIGINT, SIGTERM, SIGHUP, SIGQUIT]

    static var isServer: Bool { link != nil }

    private static var link: PythonLink? {
        environmentVariable(variable).flatMap { Int32($0) }.map(PythonLink.init)
    }

    /// Returns only in the server's process, which repeats this process's command line.
    static func startProgram(_ options: ServerOptions) {
        if isServer {
            // A server that `millrace` has started has an empty signal mask.
            for number in shielded { signal(number) { _ in } }
            return
        }
        do { try becomePython(options) } catch {
            Console.report(HostError(error.message))
            _exit(1)
        }
    }

    private static func becomePython(_ options: ServerOptions) throws(SparkError) -> Never {
        let (serverEnd, pythonEnd) = try PythonLink.pair()
        setenv(variable, String(serverEnd.descriptor), 1)
        guard let server = serverEnd.spawnServer(shielded: shielded) else {
            throw .system("cannot start the Spark Connect server", errno)
        }
        unsetenv(variable)
        let role = options.job.map { $0.isCheck ? "check" : "job" } ?? "program"
        let arguments = ["\(pythonEnd.descriptor)", role, "\(server)"] + options.program
        let launcher = PythonLauncher(options.interpreter, role: .program, arguments: arguments)
        do { try launcher.execute(keeping: pythonEnd.descriptor) } catch {
            kill(server, SIGKILL)
            waitpid(server, nil, 0)
            throw PythonLink.describe(error, python: options.interpreter)
        }
    }

    /// Sends the server's address to the program, and waits until the program has ended.
    /// - Returns: the traceback of a job's uncaught exception, or no text.
    static func run(server: ServerContext) -> String {
        guard let link else { return "" }
        _ = fcntl(link.descriptor, F_SETFD, FD_CLOEXEC)
        let options = server.options
        link.send(list: options.pythonFiles)
        link.send(server.remote.utf8)
        link.send(
            list: ["spark.app.name=\(options.name ?? "spark")"]
                + options.conf.map { "\($0.key)=\($0.value)" })
        var traceback: [UInt8] = []
        while options.job?.shouldEnd() != true {
            let bytes = link.receive(timeoutMilliseconds: options.job == nil ? -1 : 500)
            if bytes?.isEmpty == true { break }
            traceback += bytes ?? []
            if traceback.first == 0 {
                traceback.removeFirst()
                OutOfMemory.observe { failed, killed in link.offer(fields: [failed, killed]) }
            }
        }
        // SIGALRM ends the process if a query waits for an unreachable cluster.
        let flushSeconds = server.isHolding ? SessionStreams.flushSeconds : 0
        alarm(flushSeconds + (options.job == nil ? stopSeconds : jobStopSeconds))
        return String(decoding: traceback, as: UTF8.self)
    }
}
