internal import Synchronization

/// The connections that several `ConnectionQuota`s draw on once their own reserves are in use.
/// Every loop calls it.
package final class SpareConnections: Sendable {
    private let available: Mutex<Int>

    package init(_ count: Int) { available = Mutex(count) }

    /// - Returns: false if none is left.
    func take() -> Bool {
        available.withLock { available in
            guard available > 0 else { return false }
            available -= 1
            return true
        }
    }

    func give() { available.withLock { $0 += 1 } }
}
