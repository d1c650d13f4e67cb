package import MillraceBase
package import Storage

// Compaction of the partitions' logs.
extension Replicas {
    /// Looks at all logs again, also at those that could not be cleaned the last time.
    package func tendCleaning(now: Moment) {
        (passedOver, cleaningQueue) = ([], [])
        cleanNext(now: now)
    }

    /// Begins to clean the log that needs it most; one of this shard's at a time.
    private func cleanNext(now: Moment) {
        guard cleaning == nil, directory.offlineCause == nil, !cleanQueued(now: now) else { return }
        let dirty = partitions.indices.compactMap { index in
            let slot = PartitionSlot(index: index)
            return dueDirt(slot, now: now).map { (slot: slot, dirt: $0) }
        }
        // A scan queues a share of the slots, so the cost per cleaning does not grow with them.
        let urgent = dirty.sorted { $0.dirt > $1.dirt }.prefix(1 + slotCount / 64)
        cleaningQueue = urgent.map(\.slot).reversed()
        _ = cleanQueued(now: now)
    }

    /// Starts the first queued cleaning that is still needed, and returns whether there was one.
    private func cleanQueued(now: Moment) -> Bool {
        while let slot = cleaningQueue.popLast() {
            guard let partition = self[slot], let dirt = dueDirt(slot, now: now) else { continue }
            cleaning = partition.name
            let job = partition.beginCleaning(dirt, known: assignmentsKnownUntil, now: now)
            effects.append(.clean(slot, job))
            return true
        }
        return false
    }

    /// Returns nil unless the slot's log needs cleaning and can be cleaned.
    private func dueDirt(_ slot: PartitionSlot, now: Moment) -> PartitionLog.Dirt? {
        guard let partition = self[slot], !uncleanable.contains(partition.name),
            !passedOver.contains(partition.name)
        else { return nil }
        do throws(StorageError) {
            guard let dirt = try partition.dirt(now: now) else { return nil }
            return partition.log.needsCleaning(dirt) ? dirt : nil
        } catch {
            note(error)
            return nil
        }
    }

    /// A cleaning has made a segment, or has ended.
    package func cleaned(_ slot: PartitionSlot, _ report: CleaningJob.Report, now: Moment) {
        // The topic may have been deleted meanwhile.
        let partition = self[slot].flatMap { $0.name == cleaning ? $0 : nil }
        switch report {
        case .group(let group):
            do throws(StorageError) {
                try partition?.log.replace(with: group, now: now)
            } catch {
                note(error)
            }
            collectRemovals(slot, now.instant)
        case .ended(let result):
            cleaning = nil
            if let partition {
                partition.isForgettingDeletions = false
                ended(partition, result)
                // Where it is cleaned again at once, the timer never finds it free.
                enforceRetention(of: partition, slot, now)
            }
            cleanNext(now: now)
        }
    }

    private func ended(_ partition: Partition, _ result: CleaningJob.Result) {
        let name = partition.name
        do throws(StorageError) {
            let outcome = try result.get()
            guard partition.log.cleaningEnded(outcome), let outcome else {
                passedOver.insert(name)
                return
            }
            log.debug(
                "log compacted",
                [
                    "partition": .text(name), "bytes_before": LogValue(outcome.bytesBefore),
                    "bytes_after": LogValue(outcome.bytesAfter),
                ])
        } catch {
            let wasCut = partition.log.isCleaningVoid
            _ = partition.log.cleaningEnded(nil)
            passedOver.insert(name)
            if case .offline(_, let cause) = error { return directoryFailed(cause) }
            guard !wasCut else { return }
            if case .malformed = error { uncleanable.insert(name) }
            log.error(
                "log compaction failed; the log will keep growing", code: "storage.clean",
                about: name, ["partition": .text(name), "cause": .text(error.description)])
        }
    }
}
