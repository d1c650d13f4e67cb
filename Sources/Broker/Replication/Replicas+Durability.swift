package import MillraceBase
package import Storage

// Syncs of logs and of their start offsets, which acknowledgements wait for.
extension Replicas {
    /// Starts the syncs that the topic's settings require now, or requests a timer for `flush.ms`.
    func flushIfDue(_ partition: Partition, _ slot: PartitionSlot, now: Instant) {
        awaitJournal(partition, slot)
        if partition.log.needsFlush(now: now) {
            do throws(StorageError) {
                let log = partition.log
                if let job = try log.beginFlush(sparesActive: log.flushesOnlyFinishedSegments) {
                    effects.append(.flush(slot, job))
                }
            } catch {
                // No sync will complete, so the producers that wait for one must fail now.
                note(error)
                partition.abandonAll(.storageFault, into: &told)
            }
        } else if let deadline = partition.log.flushDeadline, deadline > now,
            deadline < partition.flushTimer ?? .distantFuture
        {
            partition.flushTimer = deadline
            effects.append(.scheduleFlush(slot, at: deadline))
        }
    }

    /// Handles the timer of `ReplicasEffect.scheduleFlush`.
    package func flushTimerFired(_ slot: PartitionSlot, now: Instant) {
        guard let partition = self[slot] else { return }
        if partition.flushTimer ?? .distantFuture <= now { partition.flushTimer = nil }
        flushIfDue(partition, slot, now: now)
        tell(slot)
    }

    /// Handles the result of a flush. Appends that arrived meanwhile share the next one.
    package func flushed(
        _ slot: PartitionSlot, _ job: FlushJob, _ fault: FileFault?, now: Instant
    ) {
        guard let partition = self[slot] else { return }
        if let fault = fault ?? directory.offlineCause {
            fail(fault, of: partition)
        } else {
            let keptHole = partition.log.keepsHole
            partition.log.flushed(job, now: now)
            if keptHole { writeCheckpoints() }
            flushIfDue(partition, slot, now: now)
            partition.releaseSynced(into: &told)
        }
        tell(slot)
    }

    /// Checkpoints the partition's log start offset unless it is already on disk. One checkpoint
    /// is in flight at a time and covers all partitions.
    func saveStartOffset(_ slot: PartitionSlot) {
        guard let partition = self[slot], partition.savedStartOffset < partition.startOffset
        else { return }
        unsavedStarts.insert(slot)
        saveStartOffsets()
    }

    func saveStartOffsets() {
        guard savingStarts.isEmpty, !unsavedStarts.isEmpty else { return }
        for slot in unsavedStarts.sorted(by: { $0.index < $1.index }) {
            guard let partition = self[slot] else { continue }
            savingStarts.append((slot, partition, partition.startOffset))
        }
        unsavedStarts = []
        if !savingStarts.isEmpty { effects.append(.saveStartOffsets(directory, checkpoints())) }
    }

    /// Handles the result of `ReplicasEffect.saveStartOffsets`. After a failure, `tendDirectory`
    /// retries.
    /// - Returns: the partitions whose `savedStartOffset` has advanced.
    package func startOffsetsSaved(isWritten: Bool) -> [PartitionSlot] {
        let saved = savingStarts.filter { self[$0.slot] === $0.partition }
        savingStarts = []
        guard isWritten else {
            unsavedStarts.formUnion(saved.map(\.slot))
            return []
        }
        for (_, partition, start) in saved {
            partition.savedStartOffset = min(start, partition.startOffset)
        }
        saveStartOffsets()
        return saved.map(\.slot)
    }
}
