internal import Glibc
internal import MillraceBase
internal import MillraceRuntime
internal import Synchronization

/// Ends a process whose allocation has failed with an error that names its queries and its limit.
///
/// A process without memory cannot format text, so the error is prepared whenever a query starts
/// or ends.
package enum OutOfMemory {
    /// The kind of queries that the process runs.
    package enum Language: Sendable {
        case sql, spark

        fileprivate var budgetSetting: String {
            self == .sql ? "--memory-mb" : "spark.millrace.memory"
        }
    }

    /// A query that the error names until `end`.
    package struct Activity: Sendable {
        private let id: Int

        /// - Parameter name: Completes the words "out of memory in".
        package init(_ name: String) {
            id = OutOfMemory.update { state in
                state.lastID += 1
                state.activities.append((state.lastID, name))
                return state.lastID
            }
        }

        package func end() { OutOfMemory.update { $0.activities.removeAll { $0.id == id } } }
    }

    /// Gets the errors for a failed allocation and for a kill by the kernel.
    package typealias Observer = @Sendable (_ failed: String, _ killed: String) -> Void

    private struct State {
        var language = Language.sql
        var activities: [(id: Int, name: String)] = []
        var lastID = 0
        /// The value of `budgetSetting` in bytes, if it is set.
        var budget: Int?
        var observer: Observer?
    }

    /// The exit status if an observer reports the error. spark/program.py expects it.
    private static let observedStatus: Int32 = 4
    private static let namesMax = 3
    private static let state = Mutex(State())
    /// The address of the line for standard error, or 0. The thread that removes it owns it.
    private static let line = Atomic(0)
    private static let isObserved = Atomic(false)
    private static let isExiting = Atomic(false)

    /// Installs the signal handlers. Call it once, before any query starts.
    package static func install(for language: Language) {
        update { $0.language = language }
        // Static values are initialized on first use, which a signal handler must not do.
        isExiting.store(false, ordering: .relaxed)
        isObserved.store(false, ordering: .relaxed)
        CrashReport.install { OutOfMemory.exit() }
        // A worker sends this signal to a process that exceeds its limit.
        if MemoryLimit.workerBytes != nil { signal(SIGXCPU) { _ in OutOfMemory.exit() } }
        ProcessHeap.configure
    }

    /// Leaves the report to another process, which also survives a kill by the kernel.
    package static func observe(_ observer: @escaping Observer) {
        update { $0.observer = observer }
        isObserved.store(true, ordering: .relaxed)
    }

    /// Warns once of a budget that is too large for the process's limit.
    package static func noteBudget(_ bytes: Int?, warn: (String) -> Void) {
        guard state.withLock({ $0.budget != bytes }) else { return }
        update { $0.budget = bytes }
        if let budgetWarning { warn(budgetWarning) }
    }

    /// Nil unless the budget leaves too little for everything that it does not count.
    package static var budgetWarning: String? {
        let limit = MemoryLimit.process
        let (budget, setting) = state.withLock { ($0.budget, $0.language.budgetSetting) }
        guard let budget, budget > limit.bytes / 2 else { return nil }
        return "\(setting) is \(budget >> 20) MiB, more than half of the process's "
            + "limit of \(limit), so a query can run out of memory before it spills; unset it, "
            + "or lower it to \(limit.bytes >> 21) MiB"
    }

    /// Explains the error number of `startThread`.
    package static func describeThreadFailure(_ code: Int32) -> String {
        guard code == ENOMEM || !CrashReport.canAllocate(1 << 20) else {
            return "cannot start a thread: \(String(cString: strerror(code))); raise the limit of "
                + "processes (ulimit -u, or the container's)"
        }
        return state.withLock {
            message($0, "cannot start a thread within the limit of \(MemoryLimit.process)")
        }
    }

    private static func update<Value: Sendable>(_ change: (inout State) -> Value) -> Value {
        state.withLock { state in
            let value = change(&state)
            let failed = message(state, "the limit of \(MemoryLimit.process) is reached")
            if let copy = strdup("\nmillrace: error: \(failed)\n") {
                free(replaceLine(with: copy))
            }
            let kill = "the server was killed by SIGKILL at the limit of \(MemoryLimit.kernel)"
            state.observer?(failed, message(state, kill))
            return value
        }
    }

    private static func replaceLine(
        with text: UnsafeMutablePointer<CChar>?
    ) -> UnsafeMutablePointer<CChar>? {
        UnsafeMutablePointer(
            bitPattern: line.exchange(Int(bitPattern: text), ordering: .acquiringAndReleasing))
    }

    private static func message(_ state: State, _ cause: String) -> String {
        var seen: Set<String> = []
        let all = state.activities.map { $0.name }.filter { seen.insert($0).inserted }
        var names = all.prefix(namesMax).map { String($0.prefix(80)) }
        if all.count > namesMax { names.append("\(all.count - namesMax) more") }
        let place = names.isEmpty ? "" : " in " + names.joined(separator: " and ")
        return "out of memory\(place): \(cause). \(advice(state))"
    }

    private static func advice(_ state: State) -> String {
        let fix = state.budget.map { ", lower \(state.language.budgetSetting) (\($0 >> 20) MiB)," }
        guard state.language == .spark else {
            return "Avoid very large values and groups\(fix ?? "") or raise the limit"
        }
        return "State, sorts and joins spill to disk, but one value, one pandas group, the rows of "
            + "collect() or toPandas(), and state with spark.millrace.state=memory must fit. Make "
            + "those smaller\(fix ?? "") or raise the limit"
    }

    /// Runs in a signal handler, possibly on several threads at once.
    private static func exit() -> Never {
        if isExiting.exchange(true, ordering: .relaxed) { while true { pause() } }
        if isObserved.load(ordering: .relaxed) { _exit(observedStatus) }
        if let text = replaceLine(with: nil) {
            _ = write(STDERR_FILENO, text, strlen(text))
        }
        _exit(1)
    }
}
