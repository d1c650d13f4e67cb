package import MillraceBase

/// Bytes that go to an index file together with an append.
struct SideWrite: Sendable {
    let file: any OpenFile
    let position: Int64
    let bytes: [UInt8]
}

/// An append that has its offsets and its place, and is not yet written: step one of two.
///
/// The runner calls `perform` (inline, or on a disk thread, in the order of staging), then tells
/// the log `written` or `failed` on the log's own thread. Nothing reads the bytes before that.
package struct StagedAppend: Sendable {
    /// Counts appends of this log: `written` is told in this order.
    package let number: UInt64
    /// Nil with a gate, or if the log has already written the bytes because too many files are held
    /// open.
    let file: (any OpenFile)?
    /// Where in the file the bytes go.
    package let position: Int64
    package let byteCount: Int
    package let baseOffset: Offset
    /// Inclusive.
    package let lastOffset: Offset
    /// The largest timestamp; with LogAppendTime the broker's time of the append.
    package let maxTimestamp: Timestamp
    /// −1 unless the topic has LogAppendTime: what a Produce answer says.
    package let logAppendTime: Timestamp
    let extras: Extras?
    /// Nil if the append bypasses the journal.
    let journal: JournalStream.Target?

    /// What few appends have: by reference, so that handing an append on stays cheap.
    final class Extras: Sendable {
        let replacement: [UInt8]?
        let offsetWrite: SideWrite?
        let timeWrite: SideWrite?
        let gate: AppendGate?

        init(
            replacement: [UInt8]?, offsetWrite: SideWrite?, timeWrite: SideWrite?,
            gate: AppendGate?
        ) {
            (self.replacement, self.gate) = (replacement, gate)
            (self.offsetWrite, self.timeWrite) = (offsetWrite, timeWrite)
        }

        func writeIndexes() throws(FileFault) {
            for case let write? in [offsetWrite, timeWrite] {
                try write.file.write(write.bytes, at: write.position)
            }
        }
    }

    /// The bytes to write instead of the caller's, where the batch was encoded again.
    package var replacement: [UInt8]? { extras?.replacement }

    /// Whether `perform` may create or sync files, which can block even while writes are fast.
    package var createsFiles: Bool { extras?.gate != nil }

    /// The same as `perform`, unless the directory has failed: behind a batch that a full disk cut
    /// short, the next one would look like damage at the next start.
    package func perform(
        _ bytes: UnsafeRawBufferPointer, in directory: LogDirectory
    ) throws(FileFault) {
        if let cause = directory.offlineCause { throw cause }
        do throws(FileFault) {
            try perform(bytes)
        } catch {
            directory.takeOffline(error)
            throw error
        }
    }

    /// Writes the bytes to the page cache, then queues them in the journal. Blocks as long as the
    /// system does.
    /// - Parameter bytes: those that were staged; ignored where there is a replacement.
    package func perform(_ bytes: UnsafeRawBufferPointer) throws(FileFault) {
        var file = file
        if let gate = extras?.gate {
            guard let opened = try gate.openLog() else { return }
            file = opened
        }
        if let replacement = extras?.replacement {
            try file?.write(replacement, at: position)
            replacement.withUnsafeBytes { journal?.add($0, at: position) }
        } else {
            precondition(bytes.count == byteCount, "what was staged is what is written")
            try file?.write(bytes, at: position)
            journal?.add(bytes, at: position)
        }
        try extras?.writeIndexes()
    }
}

/// Why a batch is not appended. The broker maps each case to one error code.
package enum AppendRefusal: Hashable, Sendable {
    /// Not the sequence that follows: OUT_OF_ORDER_SEQUENCE_NUMBER.
    case outOfOrderSequence(producerID: Int64, expected: Int32, found: Int32)
    /// In a leader's first second a batch came whose predecessor may still be on its way, sent
    /// again by its producer: NOT_LEADER_OR_FOLLOWER. Clients send it again, and count no retry.
    case predecessorMissing(producerID: Int64)
    /// Older than the producer's epoch: INVALID_PRODUCER_EPOCH.
    case invalidProducerEpoch(producerID: Int64, current: Int16, found: Int16)
    /// Not transactional while the producer's transaction is open: INVALID_TXN_STATE.
    case transactionOpen(producerID: Int64)
    /// The end of a transaction by a coordinator that was replaced: TRANSACTION_COORDINATOR_FENCED.
    case coordinatorFenced(current: Int32, found: Int32)
    /// A replica's batch does not follow the log's end, which is `end`.
    case unexpectedOffset(end: Offset)
    /// Larger than a segment may be: RECORD_LIST_TOO_LARGE.
    case largerThanSegment(limit: Int64)
}

/// A batch that is in the log already: the producer sent it again.
/// It is acknowledged when the log is known to hold `lastOffset`, as the first time.
package struct DuplicateAppend: Hashable, Sendable {
    package let baseOffset: Offset
    /// Inclusive.
    package let lastOffset: Offset
    /// The batch's largest timestamp: Kafka answers it as the append time.
    package let timestamp: Timestamp
}

/// What became of a batch.
package enum AppendOutcome: Sendable {
    case staged(StagedAppend)
    case duplicate(DuplicateAppend)
    case refused(AppendRefusal)
}

/// A request to make everything written so far durable. `perform` runs on a disk thread; the log is
/// then told `flushed` or `failed`.
package struct FlushJob: Sendable {
    static let smallBytesMax = 8 << 20

    /// The end of what it makes durable; exclusive.
    package let end: Offset
    /// Whether it covers so many bytes that other syncs should not wait for it.
    package let isLarge: Bool
    /// The last segment, whose indexes are not synced.
    let segment: Offset
    let files: [any OpenFile]
    /// Files that the job opens one at a time. Those that were deleted meanwhile are skipped.
    let paths: [String]
    let directories: [String]
    let steps: DeferredSteps?
    let epochs: DeferredReplacement?
    let fileSystem: any FileSystem

    /// Writes the leader epochs. Syncs the files, then the directories that got new names. Blocks.
    package func perform() throws(FileFault) {
        try steps?.perform()
        try epochs?.perform(in: fileSystem)
        for file in files { try file.sync() }
        for path in paths { try fileSystem.syncIfPresent(path) }
        for directory in directories { try fileSystem.syncDirectory(directory) }
    }
}

/// A log's deferred steps, and files whose `file.delete.delay.ms` has passed; for a disk thread.
package struct RemovalJob: Sendable {
    package let paths: [String]
    /// They come before the removal.
    let steps: DeferredSteps?
    let fileSystem: any FileSystem

    /// Removes the files. Blocks.
    package func perform() throws(FileFault) {
        try steps?.perform()
        for path in paths { try fileSystem.removeIfPresent(path) }
    }
}
