internal import Coordinators
internal import MillraceBase
internal import MillraceProtocol
internal import Replication
internal import Storage

/// Deletes records of a shard's partitions. It responds once the leader and all live followers have
/// the new log start offset on disk: otherwise the records could return after a restart.
final class RecordDeletions {
    /// One partition of a request.
    private struct Deletion {
        let index: Int
        let partition: TopicPartition
        /// Until all logs begin here or later; nil: waited for no more.
        var target: Offset?
        var errorCode = ErrorCode.none
        var lowWatermark = Offset.none
    }

    /// What a shard asked for in one request.
    private struct Operation {
        let origin: (shard: Int, operation: UInt64)
        var deletions: [Deletion]
        var timer: TimerID?
        /// After the timeout, only the leader's own checkpoint is still awaited.
        var isExpired = false
    }

    private var waiting: [UInt64: Operation] = [:]

    /// Deletes on this node, and answers then or later.
    func begin(
        _ questions: [DeletionQuestion], until deadline: Instant,
        for origin: (shard: Int, operation: UInt64), _ shard: Shard
    ) {
        let deletions = questions.map { delete($0, shard) }
        let refused = deletions.filter(\.errorCode.isFinal).map(\.partition)
        shard.leadershipProofs.confirm(all: refused, shard) { [self] shard, unconfirmed in
            var operation = Operation(origin: origin, deletions: deletions)
            for (index, deletion) in deletions.enumerated()
            where deletion.errorCode.isFinal && unconfirmed.contains(deletion.partition) {
                operation.deletions[index].errorCode = .notLeaderOrFollower
            }
            wait(for: operation, until: deadline, shard)
        }
    }

    private func wait(for operation: Operation, until deadline: Instant, _ shard: Shard) {
        let id = shard.newOperation()
        waiting[id] = operation
        settle(id, shard)
        guard waiting[id] != nil else { return }
        guard deadline > shard.now.instant else { return expire(id, shard) }
        waiting[id]?.timer = shard.upkeep.timers.schedule(.deletion(id), at: deadline)
    }

    private func delete(_ question: DeletionQuestion, _ shard: Shard) -> Deletion {
        var deletion = Deletion(
            index: question.index,
            partition: TopicPartition(topic: question.topic, index: question.partition))
        guard let slot = shard.topics.slot(of: deletion.partition),
            let partition = shard.replicas[slot], partition.isLeader
        else {
            deletion.errorCode = .notLeaderOrFollower
            return deletion
        }
        guard partition.isDeletable else {
            deletion.errorCode = .policyViolation
            return deletion
        }
        let target = question.offset == -1 ? partition.highWatermark : Offset(question.offset)
        guard target >= .zero, target <= partition.highWatermark else {
            deletion.errorCode = .offsetOutOfRange
            return deletion
        }
        do throws(StorageError) {
            try shard.replicas.deleteRecords(slot, before: target)
            deletion.target = target
        } catch {
            shard.replicas.note(error)
            deletion.errorCode = error.errorCode
        }
        return deletion
    }

    /// A follower told where its log begins, or the cluster changed.
    func settle(_ shard: Shard) {
        for id in waiting.keys.sorted() { settle(id, shard) }
    }

    private func settle(_ id: UInt64, _ shard: Shard) {
        guard var operation = waiting[id] else { return }
        for index in operation.deletions.indices {
            look(at: &operation.deletions[index], isExpired: operation.isExpired, shard)
        }
        waiting[id] = operation
        if operation.deletions.allSatisfy({ $0.target == nil }) { finish(id, shard) }
    }

    private func look(at deletion: inout Deletion, isExpired: Bool, _ shard: Shard) {
        guard let target = deletion.target else { return }
        guard let partition = shard.replica(deletion.partition), partition.isLeader else {
            (deletion.target, deletion.lowWatermark) = (nil, .none)
            return deletion.errorCode = .notLeaderOrFollower
        }
        deletion.lowWatermark = partition.lowWatermark
        if deletion.lowWatermark < target {
            if isExpired { (deletion.target, deletion.errorCode) = (nil, .requestTimedOut) }
        } else if partition.savedStartOffset >= target {
            deletion.target = nil
        } else if shard.identity.directory.offlineCause != nil {
            (deletion.target, deletion.errorCode) = (nil, .kafkaStorageError)
        }
    }

    /// Stops waiting for followers. The leader's own checkpoint is still awaited.
    func expire(_ id: UInt64, _ shard: Shard) {
        waiting[id]?.isExpired = true
        settle(id, shard)
    }

    private func finish(_ id: UInt64, _ shard: Shard) {
        guard let operation = waiting.removeValue(forKey: id) else { return }
        if let timer = operation.timer { shard.upkeep.timers.cancel(timer) }
        let told = operation.deletions.map {
            (
                index: $0.index, errorCode: $0.errorCode.rawValue,
                lowWatermark: $0.lowWatermark.rawValue
            )
        }
        shard.post(
            operation.origin.shard,
            .answer(operation: operation.origin.operation, .deletions(told)))
    }

    /// Whether followers are waited for.
    var isIdle: Bool { waiting.isEmpty }
}
