package import SparkWire

/// The rule for a sink that is ahead of its checkpoint, as after a restore from a backup.
///
/// Only a batch that the checkpoint has planned is a repeat. Any other id that the sink has would
/// now get other rows, so the query stops. If the program accepts those batches, the query keeps
/// its offsets and state, and continues with the id after them.
package struct BatchNumbering: Sendable {
    /// The writer's option. Its value names the batches and the checkpoint, so a later rollback
    /// stops the query again.
    package static let acceptingOption = "acceptRepeatedBatches"

    /// The id of the checkpoint's next batch.
    package private(set) var next: Int64 = 0
    private var isPlanned = false
    /// As in `TriggerLog`.
    private var planStamp: Int64?
    /// Nil without a checkpoint.
    private var checkpointID: String?
    private var accepted: String?
    /// Nil without a checkpoint.
    package private(set) var written: WrittenVersions?

    /// For a write without a checkpoint.
    init() {}

    /// - Parameter accepted: The value of `acceptingOption`.
    init(_ log: TriggerLog, checkpointID: String?, accepted: String?) {
        next = log.batchID
        isPlanned = log.isPlanned
        planStamp = log.planStamp
        self.checkpointID = checkpointID
        self.accepted = accepted
        written = checkpointID == nil ? nil : WrittenVersions(log.writtenVersions)
    }

    /// The id with which the query continues.
    /// - Parameter end: The id after the last one that the destination has.
    package func resume(after end: Int64, in destination: String) throws(SparkError) -> Int64 {
        guard end > next + (isPlanned ? 1 : 0) else { return next }
        guard end == acceptedEnd else {
            throw SparkError(.runtime, refusal(in: destination, last: "\(end - 1)"))
        }
        return end
    }

    /// The numbering while a later batch is written.
    package func writing(_ batchID: Int64) -> BatchNumbering {
        var later = self
        later.next = batchID
        later.isPlanned = true
        later.accepted = nil
        return later
    }

    /// The id after the batches that the program accepts; nil unless they start with `next`.
    var acceptedEnd: Int64? {
        guard checkpointID != nil, let last = accepted?.firstMatch(of: /-([0-9]{1,18})@/)?.1,
            accepted == optionValue(last: String(last)), let id = Int64(last), id >= next
        else { return nil }
        return id + 1
    }

    /// What _millrace/stores/delta/running_batch.py needs to apply the rule to a `txnVersion`.
    package var descriptionForFunction: String? {
        guard checkpointID != nil else { return nil }
        let stamp = planStamp.map { "\($0)" } ?? ""
        return "\(next) \(stamp) \(refusal(in: "{destination}", last: "{last}"))"
    }

    /// The warning of a query that continues with a later id.
    func warning(continuingWith id: Int64) -> String {
        "\(Self.acceptingOption): the query keeps the state and the offsets from before batch "
            + "\(next), and continues as batch \(id); the rows from batch \(next) on may be "
            + "written again"
    }

    private func optionValue(last: String) -> String {
        "\(next)-\(last)@\((checkpointID ?? "").prefix(8))"
    }

    private func refusal(in destination: String, last: String) -> String {
        "\(destination) is ahead of the query's checkpoint, as after a restore from a backup: it "
            + "already has batch \(last), which the checkpoint has not planned; restore "
            + "a newer checkpoint, or to continue with this one's state, add "
            + ".option(\"\(Self.acceptingOption)\", \"\(optionValue(last: last))\") to "
            + "writeStream; the rows from batch \(next) on are then written again if the "
            + "source still has them"
    }
}
