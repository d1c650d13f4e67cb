internal import CMillrace
internal import Glibc
internal import MillraceBase
internal import Server

/// A process that goes on without its parent, and what can be learnt of it by its id.
enum DetachedProcess {
    /// Starts a program in a session of its own, with none of our descriptors: input is empty,
    /// output and errors are appended to a file.
    /// - Returns: its process id.
    static func start(
        _ program: String, _ arguments: [String], environment: [String: String], log: String
    ) throws(CommandError) -> Int32 {
        let output = ProcessStart.Source.file(log, flags: O_WRONLY | O_CREAT | O_APPEND)
        var start = ProcessStart(
            [program] + arguments, descriptors: [(0, .nothing), (1, output), (2, .copy(1))])
        start.closesOthers = true
        start.environment = environment.sorted { $0.key < $1.key }.map { "\($0.key)=\($0.value)" }
        start.blockedSignals = []
        start.hasOwnSession = true
        guard let id = start.spawn() else {
            throw CommandError("cannot start \(program): \(errorText(errno))")
        }
        return id
    }

    /// Whether the process lives and was started with this argument: ids are used again.
    static func isAlive(_ id: Int32, argument: String) -> Bool {
        guard id > 0 else { return false }
        // A child of ours that ended is taken off the list of processes.
        var status: Int32 = 0
        if waitpid(id, &status, WNOHANG) == id { return false }
        guard let line = SystemFiles.text(of: "/proc/\(id)/cmdline") else { return false }
        // What has ended and waits for its parent has an empty command line.
        return line.split(separator: "\0").contains { $0 == argument }
    }

    /// Whether a process that was signalled still gives back what it held: its memory and command
    /// line go first, its files and locks with the last of its threads.
    static func isEnding(_ id: Int32) -> Bool {
        guard let line = SystemFiles.text(of: "/proc/\(id)/cmdline"), line.isEmpty,
            let fields = status(id)
        else { return false }
        return fields.first != "Z" || fields.count > 17 && (Int(fields[17]) ?? 0) > 1
    }

    /// Whether the process was halted by a signal, and not yet told to go on.
    static func isStopped(_ id: Int32) -> Bool { status(id)?.first == "T" }

    /// Suspends (SIGSTOP) or resumes (SIGCONT) a process and its descendants, parents first.
    static func pause(_ id: Int32, resuming: Bool) {
        kill(id, resuming ? SIGCONT : SIGSTOP)
        // Waits for the effect, so that the next command sees it and no new child appears.
        var tries = 0
        while let state = status(id)?.first, state != "Z", (state == "T") == resuming, tries < 1000
        {
            usleep(1000)
            tries += 1
        }
        let processes = ((try? LocalFiles.entries(of: "/proc")) ?? []).compactMap { Int32($0) }
        for child in processes where status(child)?.dropFirst().first == "\(id)" {
            pause(child, resuming: resuming)
        }
    }

    /// Fields of the process's state: the first is the state itself, the eighteenth how many
    /// threads there are; nil if there is no such process.
    private static func status(_ id: Int32) -> [Substring]? {
        // They follow the name, which may hold anything, in parentheses.
        SystemFiles.text(of: "/proc/\(id)/stat")?.split(separator: ")").last?
            .split(separator: " ")
    }

    /// Our own executable.
    static func ownProgram() throws(CommandError) -> String {
        try LocalFiles.absolute("/proc/self/exe")
    }
}
