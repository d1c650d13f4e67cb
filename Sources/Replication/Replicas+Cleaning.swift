package import MillraceBase
package import Storage

// Compaction of the partitions' logs.
extension Replicas {
    /// Looks at all logs again, also at those that could not be cleaned the last time.
    package func tendCleaning(now: Moment) {
        passedOver = []
        cleanNext(now: now)
    }

    /// Begins to clean the log that needs it most; one of this shard's at a time.
    private func cleanNext(now: Moment) {
        guard cleaning == nil, directory.offlineCause == nil else { return }
        var chosen: (slot: PartitionSlot, dirt: PartitionLog.Dirt)?
        for (index, partition) in partitions.enumerated() {
            guard let partition, !uncleanable.contains(partition.name),
                !passedOver.contains(partition.name)
            else { continue }
            do throws(StorageError) {
                guard let dirt = try partition.dirt(now: now), partition.log.needsCleaning(dirt),
                    dirt > chosen?.dirt
                else { continue }
                chosen = (PartitionSlot(index: index), dirt)
            } catch {
                note(error)
            }
        }
        guard let chosen, let partition = self[chosen.slot] else { return }
        cleaning = partition.name
        let job = partition.beginCleaning(chosen.dirt, known: assignmentsKnownUntil, now: now)
        effects.append(.clean(chosen.slot, job))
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
        case .ended(let result):
            cleaning = nil
            if let partition {
                ended(partition, result)
                // Where it is cleaned again at once, the timer never finds it free.
                enforceRetention(of: partition, now)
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
