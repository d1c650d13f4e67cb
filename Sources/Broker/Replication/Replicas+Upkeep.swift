package import MillraceBase
package import Storage

// What is done from time to time, and at the end.
extension Replicas {
    /// Closes and syncs the active segment of a tiered log if it is idle.
    package func rollIfIdle(_ slot: PartitionSlot, now: Moment) throws(StorageError) {
        guard let partition = self[slot], try partition.log.rollIfIdle(now: now) else { return }
        flushIfDue(partition, slot, now: now.instant)
        tell(slot)
    }

    func collectRemovals(_ slot: PartitionSlot, _ now: Instant) {
        guard let log = self[slot]?.log, let due = log.nextRemoval, due <= now,
            let job = log.dueRemovals(now: now)
        else { return }
        effects.append(.remove(job))
    }

    /// Deletes removed files whose delay has passed, and notes the log ends for `isRecent`. Call it
    /// for each slot once a second.
    package func tendLogs(in slots: Range<Int>, now: Instant) {
        for index in slots {
            guard let partition = partitions[index] else { continue }
            collectRemovals(PartitionSlot(index: index), now)
            checkWait(of: partition, now: now)
            partition.recentEnds = (partition.recentEnds.latest, partition.endOffset)
        }
    }

    /// Reports an offline directory and writes postponed checkpoints. Call it once a second.
    package func tendDirectory(now: Instant) {
        if let cause = directory.offlineCause { return directoryFailed(cause) }
        checkDiskSpeed(now: now)
        commitQueuedEntries()
        saveStartOffsets()
        let isPostponed = removalCheckpoints > 1
        if isPostponed { writeCheckpoints() }
        removalCheckpoints = isPostponed ? 1 : 0
    }

    /// - Parameter isUrgent: they are on disk before the next event.
    package func writeCheckpoints(isUrgent: Bool = false) {
        effects.append(.checkpoint(directory, checkpoints(), isUrgent: isUrgent))
    }

    /// What the checkpoint files say of these partitions.
    package func checkpoints() -> DirectoryCheckpoints {
        var checkpoints = DirectoryCheckpoints()
        checkpoints.recoveryPoints.reserveCapacity(slotCount)
        checkpoints.highWatermarks.reserveCapacity(slotCount)
        for case let partition? in partitions {
            checkpoints.recoveryPoints[partition.name] = partition.log.recoveryPoint
            if partition.log.startOffset > .zero {
                checkpoints.startOffsets[partition.name] = partition.log.startOffset
            }
            checkpoints.highWatermarks[partition.name] = partition.savedHighWatermark
            if partition.log.cleanedOffset > .zero {
                checkpoints.cleanedOffsets[partition.name] = partition.log.storedCleanedOffset
            }
        }
        // Of a log that could not be opened what was found stays, for when it can.
        let found = directory.found
        for name in unopened {
            checkpoints.recoveryPoints[name] = found.recoveryPoints[name]
            checkpoints.startOffsets[name] = found.startOffsets[name]
            checkpoints.highWatermarks[name] = found.highWatermarks[name]
            checkpoints.cleanedOffsets[name] = found.cleanedOffsets[name]
        }
        return checkpoints
    }

    /// Whether something is being written or flushed: until it is told how that went, logs cannot
    /// be closed.
    package var isBusy: Bool { partitions.contains { $0?.log.isBusy == true } }

    /// Clean stop: closes all logs, into which nothing is being written. Blocks on the disk;
    /// nothing is asked of the partitions afterwards.
    /// - Returns: whether all were closed and are durable.
    package func closeLogs() -> Bool {
        var isClean = true
        for case let partition? in partitions {
            do throws(StorageError) {
                // A hole is found again by whoever reads the log again.
                if partition.log.holeAtOpening != nil { isClean = false }
                try partition.log.close(syncs: false)
            } catch {
                note(error)
                isClean = false
            }
        }
        do throws(StorageError) { try directory.sync() } catch {
            note(error)
            isClean = false
        }
        return isClean
    }
}
