internal import Glibc
internal import MillraceGraph

/// The memory that this process may use, and where that limit comes from.
package struct MemoryLimit: CustomStringConvertible {
    package let bytes: Int
    let origin: String

    /// The limit at which the kernel kills a process.
    static let kernel: MemoryLimit = {
        let physical = sysconf(Int32(_SC_PHYS_PAGES)) * sysconf(Int32(_SC_PAGESIZE))
        let limits = ProcessMemory.cgroupFiles(of: text(of: "/proc/self/cgroup")).compactMap {
            Int(text(of: $0).prefix { !$0.isNewline })
        }
        guard let lowest = limits.min(), lowest < physical else {
            return MemoryLimit(bytes: physical, origin: "the machine's memory")
        }
        return MemoryLimit(bytes: lowest, origin: "the container's or cgroup's memory limit")
    }()

    /// The lowest of all limits.
    package static let process: MemoryLimit = {
        var lowest = kernel
        if let bytes = ProcessMemory.workerLimit, bytes <= lowest.bytes {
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

    private static func text(of path: String) -> String {
        let descriptor = open(path, O_RDONLY | O_CLOEXEC)
        guard descriptor >= 0 else { return "" }
        defer { close(descriptor) }
        var bytes = [UInt8](repeating: 0, count: 8192)
        let count = read(descriptor, &bytes, 8192)
        return String(decoding: bytes.prefix(max(count, 0)), as: UTF8.self)
    }
}
