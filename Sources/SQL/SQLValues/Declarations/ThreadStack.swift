internal import Glibc

/// The large stacks that deeply nested expressions need.
package enum ThreadStack {
    private typealias Describe =
        @convention(c) (pthread_t, UnsafeMutablePointer<pthread_attr_t>) -> Int32

    /// What the thread has used when it calls `exemptFromDataLimit`, at most.
    private static let usedBytes = 1 << 20

    /// Stops the unused part of this thread's stack from counting towards `RLIMIT_DATA`, which
    /// exempts only mappings that grow down. Call it first in a thread that has its own stack.
    package static func exemptFromDataLimit() {
        // The Glibc module does not declare GNU extensions.
        guard let symbol = dlsym(nil, "pthread_getattr_np") else { return }
        var attributes = pthread_attr_t()
        guard unsafeBitCast(symbol, to: Describe.self)(pthread_self(), &attributes) == 0 else {
            return
        }
        defer { pthread_attr_destroy(&attributes) }
        var (lowest, size): (UnsafeMutableRawPointer?, Int) = (nil, 0)
        guard pthread_attr_getstack(&attributes, &lowest, &size) == 0, size > 2 * usedBytes else {
            return
        }
        let flags = MAP_PRIVATE | MAP_ANONYMOUS | MAP_FIXED | MAP_GROWSDOWN | MAP_NORESERVE
        _ = mmap(lowest, size - usedBytes, PROT_READ | PROT_WRITE, flags, -1, 0)
    }
}
