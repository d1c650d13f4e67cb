/// A local, ordered copy of one lane's changelog partition. The changelog is authoritative, so the
/// copy may be discarded at any time.
package protocol StateCopy: AnyObject {
    /// The changelog offset from which the copy must be replayed; 0 if it is empty.
    var offset: Int64 { get }
    /// The memory that the lane may use for decoded and uncommitted entries.
    var cacheBytes: Int { get }
    /// Calls `body` with the key's value, if it has one.
    func get(_ key: Bytes, _ body: (Bytes) -> Void) throws -> Bool
    /// Calls `body` with the entries in `from..<to` until it returns false. `body` may read the copy.
    func scan(from: Bytes, to: Bytes, reversed: Bool, _ body: (Bytes, Bytes) -> Bool) throws
    /// Buffers a change, which reads do not see yet. A nil value deletes the key.
    func stage(_ key: Bytes, _ value: Bytes?)
    /// Writes the staged changes and the offset atomically.
    func commit(offset: Int64) throws
    func discardStaged()
    /// Deletes all entries and resets the offset.
    func clear() throws
}

/// A failure of a local copy.
package struct StateCopyError: Error, CustomStringConvertible {
    package var description: String
    /// Whether the files are damaged, so that reopening the copy rebuilds it.
    package var isDamage: Bool

    package init(description: String, isDamage: Bool) {
        (self.description, self.isDamage) = (description, isDamage)
    }
}

/// Where a lane keeps its copy.
package struct StateCopyLocation: Sendable {
    /// The job's state directory in this process.
    package var directory: String
    package var lane: Int32
    package var lanes: Int32
    /// The id of the changelog topic, if the cluster has topic ids.
    package var topicID: String?

    package init(directory: String, lane: Int32, lanes: Int32, topicID: String? = nil) {
        (self.directory, self.lane, self.lanes, self.topicID) = (directory, lane, lanes, topicID)
    }
}

/// Where a job's lanes keep their state while they run.
public struct StateStorage: Sendable {
    /// Opens a lane's copy; nil keeps all state in memory.
    package var open: (@Sendable (StateCopyLocation) throws -> any StateCopy)?

    package init(open: (@Sendable (StateCopyLocation) throws -> any StateCopy)?) {
        self.open = open
    }

    /// All state is in memory, and a lane reads its whole changelog when it starts.
    public static var memory: StateStorage { StateStorage(open: nil) }
}
