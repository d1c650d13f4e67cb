package import MillraceClientCore
internal import Synchronization

/// Announces the records that a lane is about to process, so that a crash report can name them.
package enum CurrentRead {
    /// Called on the lane's thread, once per fetch.
    package typealias Observer = @Sendable (_ lane: Int32, _ fetched: FetchedRecords) -> Void

    private static let observer = Mutex<Observer?>(nil)

    /// Sets the observer of all lanes in this process.
    package static func observe(_ body: @escaping Observer) { observer.withLock { $0 = body } }

    /// Call before running `fetched` through the operators.
    package static func note(lane: Int32, _ fetched: FetchedRecords) {
        observer.withLock { $0 }?(lane, fetched)
    }
}
