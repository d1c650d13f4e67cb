internal import Glibc
internal import MillraceBase

/// What a query in this process may use. PySpark sets them as `spark.millrace.*`.
package struct ResourceSettings: Hashable, Sendable {
    /// Where the operators keep their state.
    package enum State: String, CaseIterable, Sendable { case auto, memory, rocksdb }

    package var lanes: Int?
    /// The threads that run lanes, and the processes that run Python functions.
    package var threads: Int?
    /// The budget of the process, in bytes.
    package var memory: Int?
    package var state = State.auto
    /// The size of the pieces in which the lanes read their input.
    package var splitBytes = 2 << 20

    package init() {}

    package var threadCount: Int { threads ?? Self.processors }

    /// The processors that the affinity mask and the container's quota leave to this process.
    package static let processors: Int = {
        var counts = [sysconf(Int32(_SC_NPROCESSORS_ONLN))]
        let mask = SystemFiles.lines(of: "/proc/self/status").first {
            $0.hasPrefix("Cpus_allowed:")
        }
        let digits = mask?.drop { $0 != ":" }.compactMap(\.hexDigitValue) ?? []
        counts.append(digits.reduce(0) { $0 + $1.nonzeroBitCount })
        let quota = SystemFiles.lines(of: "/sys/fs/cgroup/cpu.max").flatMap {
            $0.split(separator: " ")
        }
        .compactMap { Int($0) }
        if quota.count == 2, quota[1] > 0 { counts.append((quota[0] + quota[1] - 1) / quota[1]) }
        return counts.filter { $0 > 0 }.min() ?? 1
    }()
}
