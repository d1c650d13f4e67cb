/// One lane's part of an algorithm on one snapshot.
///
/// After a failure the steps are repeated with the same messages, so they must be deterministic.
/// All lanes must return `GraphStep.done` in the same step.
package protocol GraphAlgorithm: AnyObject {
    /// Runs a step. Step 0 has an empty inbox; later ones have a reader for each lane, in order.
    func step(_ number: Int, inbox: inout [BlockReader]) throws -> GraphStep

    /// Appends the result for an owned vertex, or nothing if it has none.
    func writeValue(of vertex: Int, to writer: inout BlockWriter) throws
}

/// The outcome of a step of a `GraphAlgorithm`.
package enum GraphStep {
    /// A message for each lane, including this one.
    case send([BlockWriter])
    /// The values are final. The arguments are reported in the `SnapshotSummary`.
    case done(steps: Int, converged: Bool)
}

/// A lane has received bytes that no lane of this graph would send.
struct MalformedMessage: Error, CustomStringConvertible {
    var description: String {
        "a message between the lanes of a graph is malformed; check that only this job writes to "
            + "its shuffle topic and that all its processes run the same build"
    }
}
