internal import Glibc
internal import MillraceBase
internal import MillraceNet
internal import Synchronization

/// Enforces `millrace.worker.memory.max.bytes` on each job process and each of its descendants.
///
/// A thread samples the memory that they use. A process above the limit gets SIGXCPU, so that it
/// can name its queries, and then SIGKILL. Cgroups also bound the growth between two samples.
final class MemoryWatch: Sendable {
    private struct Watched {
        /// The process that the worker has started.
        let root: Int32
        var signalledAt: ContinuousClock.Instant?
    }

    private struct State {
        var watched: [Int32: Watched] = [:]
        /// The other processes of the host.
        var others: Set<Int32> = []
        /// The host's newest process id at the last search.
        var newest = ""
        /// The roots of processes that have reached the limit, with the time.
        var exceeded: [Int32: ContinuousClock.Instant] = [:]
    }

    /// The growth that the interval of the samples allows for.
    private static let bytesPerSecond = 4e9
    private static let secondsBetweenSamples = 0.05...0.5
    private static let exitTime = Duration.seconds(2)

    let limit: Int
    private let log: Log
    private let cgroups = ProcessCgroups()
    private let state = Mutex(State())

    init(limit: Int, log: Log) throws(PoolError) {
        self.limit = limit
        self.log = log
        do throws(NetError) {
            try WorkerThread.detached(name: "memory") { [weak self] in
                while let seconds = self?.sample() { usleep(UInt32(seconds * 1e6)) }
            }
        } catch { throw PoolError("cannot watch the memory of jobs: \(error)") }
    }

    var usesCgroups: Bool { cgroups != nil }

    func add(_ process: Int32) {
        state.withLock { state in
            watch(process, root: process, &state)
            // The last search may have seen its children.
            state.others = []
            state.newest = ""
        }
    }

    /// Whether a process that has just exited, or one of its descendants, was ended at the limit.
    func hasReachedLimit(_ root: Int32) -> Bool {
        state.withLock { state in
            let time = state.exceeded.removeValue(forKey: root)
            return time.map { .now - $0 < Self.exitTime * 5 } == true
                || state.watched.contains {
                    $1.root == root && cgroups?.hasReachedLimit($0) == true
                }
        }
    }

    private func watch(_ process: Int32, root: Int32, _ state: inout State) {
        state.watched[process] = Watched(root: root)
        // The margin is for the page cache, and lets a sample see the excess first.
        cgroups?.confine(process, to: limit + min(limit / 8, .max - limit))
    }

    /// - Returns: The seconds until the next sample.
    private func sample() -> Double {
        let largest = state.withLock { state in
            if !state.watched.isEmpty { findDescendants(&state) }
            return Array(state.watched.keys).map { check($0, &state) }.max() ?? 0
        }

        let range = Self.secondsBetweenSamples
        let seconds = Double(limit - largest) / Self.bytesPerSecond
        return min(max(seconds, range.lowerBound), range.upperBound)
    }

    /// - Returns: The bytes that the process uses.
    private func check(_ process: Int32, _ state: inout State) -> Int {
        let used = KernelFile.usedBytes(of: process)
        guard let entry = state.watched[process] else { return 0 }

        if used == 0, getsid(process) < 0 {
            if cgroups?.hasReachedLimit(process) == true { state.exceeded[entry.root] = .now }
            if cgroups?.remove(process) != false { state.watched[process] = nil }
            state.exceeded = state.exceeded.filter { .now - $1 < Self.exitTime * 5 }
        } else if used > limit {
            if entry.signalledAt == nil {
                log.warn(
                    "ending a job process that exceeds millrace.worker.memory.max.bytes",
                    ["process": "\(process)", "bytes": "\(used)", "limit": "\(limit)"])
            }

            let first = entry.signalledAt ?? .now
            state.watched[process]?.signalledAt = first
            state.exceeded[entry.root] = .now
            kill(process, .now - first < Self.exitTime ? SIGXCPU : SIGKILL)
        }
        return used
    }

    private func findDescendants(_ state: inout State) {
        let newest = String(
            SystemFiles.lines(of: "/proc/loadavg").joined().split(separator: " ").last ?? "")
        // Some sandboxes always report 0.
        guard newest != state.newest || atoi(newest) == 0 else { return }
        state.newest = newest

        let all = (SystemFiles.names(in: "/proc") ?? []).map { atoi($0) }.filter { $0 > 0 }
        state.others.formIntersection(all)
        for process in all where state.watched[process] == nil && !state.others.contains(process) {
            // A job process leads a session, which an orphan keeps.
            let ancestor =
                state.watched[getsid(process)]
                ?? KernelFile.parent(of: process).flatMap { state.watched[$0] }
            if let ancestor {
                watch(process, root: ancestor.root, &state)
            } else {
                state.others.insert(process)
            }
        }
    }
}
