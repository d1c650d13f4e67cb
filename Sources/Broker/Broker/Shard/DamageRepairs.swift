internal import BrokerProtocol
internal import Metadata
internal import MillraceBase
internal import MillraceProtocol
internal import Replication
internal import Settings
internal import Storage

/// Verifies what a shard reads from its logs, and repairs damaged batches from other replicas.
///
/// A damaged leader hands over, so that readers do not wait. The repair overwrites only the damaged
/// batches, so a replica keeps everything that another damaged one may need. If the other replicas
/// have different batches there, as after compaction, it copies the whole log again.
final class DamageRepairs {
    enum State {
        /// The other replicas are being asked.
        case repairing
        /// A replica that may be intact did not respond, or a whole copy is due.
        case postponed
        /// No replica has the records. It is still tried again.
        case failed
    }

    enum Read {
        /// The batches before the first damaged one.
        case intact(LogSlice?)
        case damaged(State)
    }

    private final class Repair {
        let partition: Partition
        let damage: LogDamage
        var state = State.repairing
        /// Nil during an attempt.
        var retryAt: Instant?
        var hasSilentReplica = false
        var hasDifferentCopy = false

        init(_ partition: Partition, _ damage: LogDamage) {
            self.partition = partition
            self.damage = damage
        }
    }

    private static let fetchBytes: Int32 = 4 << 20
    private static let timeout = Duration.seconds(3)
    private static let retryDelay = Duration.seconds(1)
    private static let failedRetryDelay = Duration.seconds(10)

    private var repairs: [Repair] = []

    /// As `Partition.read`. Batches of the last two seconds are in memory, and are not verified.
    func read(
        _ partition: Partition, from offset: Offset, maxBytes: Int, minOneBatch: Bool,
        as reader: LogReader, _ shard: Shard
    ) throws(StorageError) -> Read {
        let slice: LogSlice?
        do throws(StorageError) {
            slice = try partition.read(
                from: offset, maxBytes: maxBytes, minOneBatch: minOneBatch, as: reader)
        } catch {
            guard case .malformed = error, let damage = try partition.log.firstDamage(near: offset)
            else { throw error }
            return .damaged(report(damage, in: partition, shard))
        }
        guard !partition.isRecent(offset) || shard.identity.settings.verifiesFetch,
            !shard.identity.brokenRules.replicas.contains(.skipVerification)
        else { return .intact(slice) }

        // A damaged header can hide the last batches of a segment.
        if offset < slice?.segmentBaseOffset ?? (minOneBatch ? partition.end(for: reader) : offset),
            let damage = try partition.log.firstDamage(near: offset), damage.resumeOffset > offset
        {
            return .damaged(report(damage, in: partition, shard))
        }
        guard let slice, let damage = try partition.log.firstDamage(in: slice, from: offset) else {
            return .intact(slice)
        }

        let state = report(damage, in: partition, shard)
        guard damage.position > slice.position else { return .damaged(state) }
        return .intact(slice.part(slice.position..<damage.position, baseOffset: slice.baseOffset))
    }

    private func report(_ damage: LogDamage, in partition: Partition, _ shard: Shard) -> State {
        let known = repairs.first {
            $0.partition === partition && $0.damage.offset == damage.offset
        }
        if let known { return known.state }

        shard.log.error(
            "a stored batch is damaged and is not sent; the node repairs it from another replica: "
                + "check the disk", code: "fetch.corrupt", about: partition.name,
            [
                "partition": .text(partition.name), "offset": LogValue(damage.offset.rawValue),
                "cause": .text(damage.reason),
            ])
        let repair = Repair(partition, damage)
        repairs.append(repair)
        if partition.isLeader { notifyController(of: partition, shard) }
        attempt(repair, shard)
        publish(shard)
        return repair.state
    }

    /// Repeats the attempts that are due. Call it once a second.
    func tick(_ shard: Shard) {
        guard !repairs.isEmpty else { return }
        for repair in repairs where repair.retryAt ?? .distantFuture <= shard.now.instant {
            if !isCurrent(repair, shard) {
                repair.partition.needsRebuild = false
                repairs.removeAll { $0 === repair }
            } else if repair.partition.needsRebuild {
                notifyController(of: repair.partition, shard)
            } else {
                attempt(repair, shard)
            }
        }
        publish(shard)
    }

    private func isCurrent(_ repair: Repair, _ shard: Shard) -> Bool {
        shard.replica(repair.partition.id) === repair.partition
            && (try? repair.partition.log.has(repair.damage)) == true
    }

    private func publish(_ shard: Shard) {
        let texts = repairs.filter { $0.state != .repairing }.map {
            "\($0.partition.name), from offset \($0.damage.offset.rawValue) before "
                + "\($0.damage.resumeOffset.rawValue)"
        }
        shard.identity.notices.setDamaged(texts, of: shard.identity.index)
    }

    // MARK: Attempts

    private func attempt(_ repair: Repair, _ shard: Shard) {
        repair.retryAt = nil
        repair.hasSilentReplica = false
        repair.hasDifferentCopy = false

        let others = repair.partition.others
        let inSync = repair.partition.inSync
        ask(others.filter(inSync.contains) + others.filter { !inSync.contains($0) }, repair, shard)
    }

    private func ask(_ nodes: [NodeID], _ repair: Repair, _ shard: Shard) {
        guard let node = nodes.first else { return postpone(repair, shard) }

        var wanted = FetchRequest.Topic.Partition()
        wanted.partition = repair.partition.id.index
        wanted.fetchOffset = repair.damage.offset.rawValue
        wanted.partitionMaxBytes = Self.fetchBytes
        var topic = FetchRequest.Topic()
        topic.topicId = repair.partition.id.topic.uuid
        topic.partitions = [wanted]
        var request = FetchRequest()
        request.isRepair = true
        request.maxBytes = Self.fetchBytes
        request.topics = [topic]

        shard.peerCalls.send(node, request, api: .fetch, version: 17, timeout: Self.timeout, shard)
        { [self] shard, response in
            guard isCurrent(repair, shard), !apply(response, to: repair, from: node, shard) else {
                return finish(repair, shard)
            }
            ask(Array(nodes.dropFirst()), repair, shard)
        }
    }

    /// - Returns: whether the damage is repaired.
    private func apply(
        _ response: PeerCalls.Response?, to repair: Repair, from node: NodeID, _ shard: Shard
    ) -> Bool {
        let decoded = response.flatMap {
            try? PeerCall.read(FetchResponse.self, from: $0.frame, api: .fetch, version: $0.version)
        }
        guard let frame = response?.frame, let part = decoded?.responses.first?.partitions.first,
            [.none, .corruptMessage, .offsetOutOfRange].contains(
                ErrorCode(rawValue: part.errorCode))
        else {
            repair.hasSilentReplica = true
            return false
        }
        guard case .frame(let range)? = part.records, !range.isEmpty else { return false }

        do throws(StorageError) {
            let batches = UnsafeRawBufferPointer(rebasing: frame[range])
            guard try repair.partition.log.repair(repair.damage, with: batches) else {
                repair.hasDifferentCopy = true
                return false
            }
        } catch {
            shard.replicas.note(error)
            return false
        }
        shard.log.info(
            "repaired a damaged batch", code: "storage.repaired",
            [
                "partition": .text(repair.partition.name),
                "offset": LogValue(repair.damage.offset.rawValue), "from": LogValue(node.rawValue),
            ])
        return true
    }

    private func finish(_ repair: Repair, _ shard: Shard) {
        repairs.removeAll { $0 === repair }
        publish(shard)
        if let slot = shard.topics.slot(of: repair.partition.id) { shard.replicas.repaired(slot) }
    }

    private func postpone(_ repair: Repair, _ shard: Shard) {
        let partition = repair.partition
        // Followers cannot copy a damaged batch, so another leader must replace an uncommitted one.
        let isReplaceable =
            repair.damage.offset >= partition.highWatermark && partition.inSyncCount > 1
        let hasFailed = !repair.hasSilentReplica && !repair.hasDifferentCopy && !isReplaceable
        repair.state = hasFailed ? .failed : .postponed
        repair.retryAt = shard.now.instant + (hasFailed ? Self.failedRetryDelay : Self.retryDelay)

        if repair.hasDifferentCopy { partition.needsRebuild = true }
        if repair.hasDifferentCopy || isReplaceable { notifyController(of: partition, shard) }
        if hasFailed {
            shard.log.error(
                "no replica has an intact copy of a damaged batch: see \"A damaged record\" in "
                    + "docs/cluster/recovery.md", code: "storage.damaged", about: partition.name,
                [
                    "partition": .text(partition.name),
                    "offset": LogValue(repair.damage.offset.rawValue),
                    "resume_offset": LogValue(repair.damage.resumeOffset.rawValue),
                ])
        }
        publish(shard)
        if let slot = shard.topics.slot(of: partition.id) { shard.replicas.wakeReaders(slot) }
    }

    /// Asks the controller to replace this leader, or to take this follower out of the ISR. A
    /// controller that does not know the flag finds an unchanged ISR.
    private func notifyController(of partition: Partition, _ shard: Shard) {
        let own = shard.identity.settings.nodeID
        guard partition.inSync.contains(where: { $0 != own }),
            shard.view?.image.kafkaNodes.isEmpty == true
        else { return }

        var change = AlterPartitionRequest.Topic.Partition()
        change.isDamaged = true
        change.partitionIndex = partition.id.index
        change.leaderEpoch = partition.leaderEpoch.rawValue
        change.partitionEpoch = partition.partitionEpoch
        change.newIsrWithEpochs = partition.inSync.map { node in
            .with { $0.brokerId = node.rawValue }
        }
        var topic = AlterPartitionRequest.Topic()
        topic.topicId = partition.id.topic.uuid
        topic.partitions = [change]
        shard.control(.alterPartition(.with { $0.topics = [topic] }))
    }
}
