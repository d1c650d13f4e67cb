internal import Dispatch
internal import Glibc
internal import MillraceBase

/// Keeps free memory in glibc's heaps small. Each thread has its own heap, and all of them count
/// towards the process's limit. The Glibc module does not declare the functions of malloc.h.
package enum ProcessHeap {
    /// Gives large buffers their own mappings. By default, those of up to 32 MiB come from a heap.
    package static let configure: Void = setThresholds(mappingFrom: 3 << 20)

    /// The same for a SQL job. Its sources allocate 4 MiB for each batch and for each part of a
    /// file, and a new mapping would cost a fault for every page.
    package static func configureJob() {
        configure
        setThresholds(mappingFrom: 5 << 20)
    }

    private static func setThresholds(mappingFrom size: Int32) {
        guard getenv("MALLOC_MMAP_THRESHOLD_") == nil, let symbol = dlsym(nil, "mallopt") else {
            return
        }
        let mallopt = unsafeBitCast(symbol, to: (@convention(c) (Int32, Int32) -> Int32).self)
        let trimThreshold: Int32 = -1
        let mmapThreshold: Int32 = -3
        let arenaMax: Int32 = -8

        // `ulimit -d` counts each thread's heap at its largest size. Only the main heap shrinks.
        let isTight = dataLimit ?? .max < 1 << 30
        if isTight { _ = mallopt(arenaMax, 1) }
        _ = mallopt(mmapThreshold, isTight ? 1 << 20 : size)
        _ = mallopt(trimThreshold, 32 << 20)
    }

    /// The part of a budget that is safe to use now. It falls to an eighth as the process
    /// approaches its limit.
    package static func share(of budget: Int) -> Int {
        func use(of limit: Int?, _ field: String) -> Double {
            limit.map { Double(bytes(field)) / Double($0) } ?? 0
        }
        let resident = use(of: MemoryLimit.workerBytes, "RssAnon:")
        if resident > 0.6 { trim() }

        let used = max(use(of: dataLimit, "VmData:"), resident)
        return Int(Double(budget) * min(max((0.85 - used) * 4, 0.125), 1))
    }

    private static var dataLimit: Int? {
        var limit = rlimit()
        let isKnown = getrlimit(__rlimit_resource_t(RLIMIT_DATA.rawValue), &limit) == 0
        return isKnown ? Int(exactly: limit.rlim_cur) : nil
    }

    /// A size in `/proc/self/status`, or 0.
    private static func bytes(_ field: String) -> Int {
        let line = SystemFiles.lines(of: "/proc/self/status").first { $0.hasPrefix(field) }
        return line.map { atol(String($0.dropFirst(field.count))) << 10 } ?? 0
    }

    /// Returns free memory to the system, once the caller has had time to release its own.
    package static func trimSoon() {
        DispatchQueue.global().asyncAfter(deadline: .now() + 1) { trim() }
    }

    private static func trim() {
        guard let symbol = dlsym(nil, "malloc_trim") else { return }
        _ = unsafeBitCast(symbol, to: (@convention(c) (Int) -> Int32).self)(0)
    }
}
