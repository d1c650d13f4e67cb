internal import Dispatch
internal import Glibc

/// Keeps free memory in glibc's heaps small. Each thread has its own heap, and all of them count
/// towards the process's limit. The Glibc module does not declare the functions of malloc.h.
package enum ProcessHeap {
    /// Gives large buffers their own mappings. By default, those of up to 32 MiB come from a heap.
    static let configure: Void = {
        guard getenv("MALLOC_MMAP_THRESHOLD_") == nil, let symbol = dlsym(nil, "mallopt") else {
            return
        }
        let mallopt = unsafeBitCast(symbol, to: (@convention(c) (Int32, Int32) -> Int32).self)
        let (mmapThreshold, trimThreshold): (Int32, Int32) = (-3, -1)
        _ = (mallopt(mmapThreshold, 3 << 20), mallopt(trimThreshold, 32 << 20))
    }()

    /// Returns free memory to the system, once the caller has had time to release its own.
    package static func trimSoon() {
        DispatchQueue.global().asyncAfter(deadline: .now() + 1) {
            guard let symbol = dlsym(nil, "malloc_trim") else { return }
            _ = unsafeBitCast(symbol, to: (@convention(c) (Int) -> Int32).self)(0)
        }
    }
}
