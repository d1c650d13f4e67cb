internal import Glibc
internal import MillraceBase

/// Gives each process of a job a cgroup below the one that systemd has delegated to the worker.
struct ProcessCgroups: Sendable {
    /// The unit file sets it together with `Delegate=memory`.
    static let variable = "MILLRACE_CGROUP_DELEGATED"

    private let root: String

    /// Moves the worker into a cgroup of its own, because a cgroup with limited children cannot
    /// have processes. Returns nil without a delegated memory controller of cgroup v2.
    init?() {
        let lines = SystemFiles.lines(of: "/proc/self/cgroup")
        guard getenv(Self.variable) != nil, let own = lines.first(where: { $0.hasPrefix("0::") })
        else { return nil }
        root = "/sys/fs/cgroup" + own.dropFirst(3)

        guard SystemFiles.lines(of: "\(root)/cgroup.controllers").joined().contains("memory"),
            mkdir("\(root)/worker", 0o755) == 0 || errno == EEXIST,
            KernelFile.write("\(getpid())", to: "\(root)/worker/cgroup.procs"),
            KernelFile.write("+memory", to: "\(root)/cgroup.subtree_control")
        else { return nil }
    }

    private func path(of process: Int32) -> String { "\(root)/process-\(process)" }

    /// After a failure, the process remains in its parent's cgroup.
    func confine(_ process: Int32, to bytes: Int) {
        let path = path(of: process)
        mkdir(path, 0o755)

        KernelFile.write("\(bytes)", to: "\(path)/memory.max")
        // Otherwise a process at its limit would fill the host's swap space.
        KernelFile.write("0", to: "\(path)/memory.swap.max")
        KernelFile.write("\(process)", to: "\(path)/cgroup.procs")
    }

    /// Whether an allocation has failed at the cgroup's own limit.
    func hasReachedLimit(_ process: Int32) -> Bool {
        SystemFiles.lines(of: "\(path(of: process))/memory.events")
            .contains { $0.hasPrefix("oom ") && $0 != "oom 0" }
    }

    /// - Returns: false while the cgroup still has a child of the process.
    func remove(_ process: Int32) -> Bool { rmdir(path(of: process)) == 0 || errno != EBUSY }
}
