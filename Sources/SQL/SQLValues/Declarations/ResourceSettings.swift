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
    package var joinPasses = Set(JoinPass.allCases)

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

/// A way to make the joins of a batch query cheaper. None changes which rows the query has.
package enum JoinPass: String, CaseIterable, Sendable {
    /// Filters each side by what an `OR` over both sides implies for it.
    case derivedFilters
    /// Orders inner joins by their estimated sizes.
    case order
    /// Builds a table of the small side once, in place of a shuffle.
    case smallSides
    /// Gives the keys of the small side to the scans of the other.
    case keyFilters
}
