internal import Glibc

/// The memory that this process may use, and where that limit comes from.
package struct MemoryLimit: CustomStringConvertible {
    package let bytes: Int
    package let origin: String

    /// `millrace.worker.memory.max.bytes`, if a worker enforces it on the memory that is in use.
    package static let workerBytes = environmentVariable("MILLRACE_MEMORY_MAX_BYTES")
        .flatMap { Int($0) }

    /// The limit at which the kernel kills a process.
    package static let kernel: MemoryLimit = {
        let physical = sysconf(Int32(_SC_PHYS_PAGES)) * sysconf(Int32(_SC_PAGESIZE))
        let files = cgroupFiles(of: SystemFiles.text(of: "/proc/self/cgroup") ?? "")
        let limits = files.flatMap(SystemFiles.lines).compactMap { Int($0) }.filter { $0 > 0 }
        guard let lowest = limits.min(), lowest < physical else {
            return MemoryLimit(bytes: physical, origin: "the machine's memory")
        }
        return MemoryLimit(bytes: lowest, origin: "the container's or cgroup's memory limit")
    }()

    /// The lowest of all limits.
    package static let process: MemoryLimit = {
        var lowest = kernel
        if let bytes = workerBytes, bytes <= lowest.bytes {
            lowest = MemoryLimit(bytes: bytes, origin: "millrace.worker.memory.max.bytes")
        }
        for (resource, origin) in [(RLIMIT_AS, "ulimit -v"), (RLIMIT_DATA, "ulimit -d")] {
            var value = rlimit()
            guard getrlimit(__rlimit_resource_t(resource.rawValue), &value) == 0,
                Int(clamping: value.rlim_cur) <= lowest.bytes
            else { continue }
            lowest = MemoryLimit(bytes: Int(value.rlim_cur), origin: origin)
        }
        return lowest
    }()

    package var description: String { "\(bytes >> 20) MiB (\(origin))" }

    /// The files with the memory limits of a process's cgroups and their ancestors.
    /// - Parameter membership: The text of `/proc/self/cgroup`, for cgroup v1 or v2.
    package static func cgroupFiles(of membership: String) -> [String] {
        membership.split(separator: "\n").flatMap { line -> [String] in
            let fields = line.split(separator: ":", maxSplits: 2, omittingEmptySubsequences: false)
            guard fields.count == 3, fields[1].isEmpty || fields[1] == "memory" else { return [] }
            let root = fields[1].isEmpty ? "/sys/fs/cgroup" : "/sys/fs/cgroup/memory"
            let file = fields[1].isEmpty ? "memory.max" : "memory.limit_in_bytes"
            let names = fields[2].split(separator: "/").map { String($0) }
            return (0...names.count).map {
                ([root] + Array(names.prefix($0)) + [file]).joined(separator: "/")
            }
        }
    }
}
