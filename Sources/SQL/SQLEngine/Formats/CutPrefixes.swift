internal import Synchronization

/// Whether a query of this process can have cut a schema registry's prefix off its values.
///
/// A plan does not show such a cut if a cache, a `foreachBatch` or Python lies between it and
/// `from_avro`. Unread bytes are then the only sign of another schema, so they stop the query.
package enum CutPrefixes {
    private static let flag = Atomic(false)

    package static var arePossible: Bool { flag.load(ordering: .relaxed) }

    package static func notePossible() { flag.store(true, ordering: .relaxed) }
}
