/// Reads records from a system other than a topic. `Job.source` adds it to a job.
///
/// The job opens one reader on a thread of its own, where it may block. The records and checkpoint
/// changes of each batch are committed together to the source's journal topic, which the lanes
/// read. After an error, the job closes the reader and opens a new one with backoff.
public protocol SourceConnector: Sendable {
    associatedtype Reader: SourceReader

    /// What is read, for `plan` and `job describe`. It must not contain secrets.
    var summary: String { get }
    /// Whether a reader can continue from a checkpoint, which makes the source exactly-once. The
    /// default is true.
    var isReplayable: Bool { get }

    /// Opens a reader.
    /// - Parameter checkpoint: all committed entries; empty on the job's first run.
    func open(_ context: ConnectorContext, checkpoint: [String: [UInt8]]) throws -> Reader
}

extension SourceConnector {
    /// The type's name.
    public var summary: String { "\(Self.self)" }
    /// True.
    public var isReplayable: Bool { true }
}

/// An open source. All calls come from one thread.
public protocol SourceReader: AnyObject {
    /// Adds the next records to `batch`, with the checkpoint entries that lead past them.
    ///
    /// Return soon after `batch.isFull` or `timeout`. If the call throws, the batch is discarded,
    /// including what earlier calls added to it.
    func poll(into batch: inout SourceBatch, timeout: Duration) throws -> SourceStatus
    /// Reports, between polls, the checkpoint changes that were committed since the last call. The
    /// reader may then let its system discard those records. The default does nothing.
    func didCommit(_ checkpoint: [String: [UInt8]?])
    /// Releases connections and files. The default does nothing.
    func close()
}

extension SourceReader {
    /// Does nothing.
    public func didCommit(_ checkpoint: [String: [UInt8]?]) {}
    /// Does nothing.
    public func close() {}
}

/// A source for which the other system retains records, even after the job is deleted.
package protocol RetainingSource: SourceConnector {
    /// Tells the user of `job delete` how to release the records.
    var cleanup: String { get }
    /// The source for a run without checkpoints. It retains nothing after it is closed.
    var temporary: Self { get }
}

/// What a source has left after a poll.
public enum SourceStatus: Hashable, Sendable {
    /// More records may be available now.
    case more
    /// All available records were read. A job that runs with `--until-end` stops reading here.
    case caughtUp
    /// The source will never have more records.
    case finished
}
