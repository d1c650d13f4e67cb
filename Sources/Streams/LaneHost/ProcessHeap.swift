internal import Dispatch
internal import Glibc

/// Keeps free memory in glibc's heaps small. Each thread has its own heap, and all of them count
/// towards the process's limit. The Glibc module does not declare the functions of malloc.h.
package enum ProcessHeap {
    /// Gives large buffers their own mappings. By default, those of up to 32 MiB come from a heap.
    package static let configure: Void = {
        guard getenv("MALLOC_MMAP_THRESHOLD_") == nil, let symbol = dlsym(nil, "mallopt") else {
            return
        }
        let mallopt = unsafeBitCast(symbol, to: (@convention(c) (Int32, Int32) -> Int32).self)
        let (mmapThreshold, trimThreshold): (Int32, Int32) = (-3, -1)
        _ = (mallopt(mmapThreshold, 3 << 20), mallopt(trimThreshold, 32 << 20))
    }()

    /// The part of a budget that is safe to use now. `RLIMIT_DATA` also counts what the heaps have
    /// given back, so the budget falls to an eighth as the process approaches that limit.
    package static func share(of budget: Int) -> Int {
        var limit = rlimit()
        guard getrlimit(__rlimit_resource_t(RLIMIT_DATA.rawValue), &limit) == 0,
            limit.rlim_cur != rlim_t.max, let used = dataBytes()
        else { return budget }
        let share = (0.85 - Double(used) / Double(limit.rlim_cur)) * 4
        return Int(Double(budget) * min(max(share, 0.125), 1))
    }

    private static func dataBytes() -> Int? {
        guard let file = fopen("/proc/self/status", "re") else { return nil }
        defer { fclose(file) }
        var line = [CChar](repeating: 0, count: 256)
        while fgets(&line, Int32(line.count), file) != nil {
            guard strncmp(line, "VmData:", 7) == 0 else { continue }
            return strtol(Array(line.dropFirst(7)), nil, 10) << 10
        }
        return nil
    }

    /// Returns free memory to the system, once the caller has had time to release its own.
    package static func trimSoon() {
        DispatchQueue.global().asyncAfter(deadline: .now() + 1) {
            guard let symbol = dlsym(nil, "malloc_trim") else { return }
            _ = unsafeBitCast(symbol, to: (@convention(c) (Int) -> Int32).self)(0)
        }
    }
}
