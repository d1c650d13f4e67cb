internal import Coordinators
internal import Metadata
internal import MillraceAuth
package import MillraceBase
internal import MillraceProtocol
internal import Replication
internal import Settings
internal import Storage

// Takes up the cluster's metadata: the flat tables, and the partitions that this shard has.
extension Shard {
    /// Whether the metadata that it has taken up gives this node a replica of the partition.
    package func isGiven(_ id: TopicPartition) -> Bool {
        let partition = view?.image.topics[id.topic]?[partition: id.index]
        return partition?.replicas.contains(identity.settings.nodeID) ?? false
    }

    func apply(_ update: MetadataUpdate) {
        let former = view
        let isFirst = former == nil
        view = update.view
        access.replace(update.view.authorizer)
        closeRevoked(among: connections)
        groupEnvironment = ClusterGroupEnvironment(update, replacing: groupEnvironment)
        groupCoordinators.updateEnvironment(self)
        shares.coordinators.updateEnvironment(self)
        if let former { disconnectGone(since: former) }
        learnBrokers(update.view)
        quotas.update(update.view, self)
        for id in update.deleted { remove(topic: id, update) }
        removeStaleReplicas(update, isFirst: isFirst)
        if isFirst || update.brokerConfigChanged {
            throttles.rates = ReplicationRates(update.view.config)
        }
        if update.brokerConfigChanged { rederiveSettings(update.view) }
        for topic in update.changed { apply(completed(topic, update.view), in: update) }
        tiering?.apply(update, isFirst: isFirst, self)
        let hasRemoved = !update.deleted.isEmpty || !update.removedReplicas.isEmpty
        replicas.forgetRemoved(isFirst: isFirst, hasRemoved: hasRemoved)
        runReplicasEffects()
        if !deletions.isIdle { deletions.settle(self) }
        if !fetchers.isIdle { fetchers.askAll(self) }
        if lostBrokers.learn(update.view.image, at: now.instant) { fetches.hurryConsumers(self) }
        metadataRequests.settle(self)
        control(.metadataApplied(shard: identity.index, through: update.view.offset))
    }

    /// Removes the logs that the update's assignments must not reuse.
    private func removeStaleReplicas(_ update: MetadataUpdate, isFirst: Bool) {
        let review = DirectoryReview(
            node: identity.settings.nodeID, image: update.view.image,
            removed: update.removedReplicas)
        guard !isFirst else {
            // Each shard reviews only its own directories: the others may know newer topics.
            return replicas.tidyDirectory(
                isOwn: { [identity] name in
                    name.map { Self.owner(of: $0.topic, $0.index, among: identity.count) } ?? 0
                        == identity.index
                },
                verdict: { [identity] in review.verdict(on: $0, in: identity.directory) })
        }
        // One update can both remove a replica and add it again.
        for id in update.removedReplicas.keys.filter(review.hasReturned).sorted() {
            guard let index = topics.index(id: id.topic), let name = topics[index]?.name,
                let slot = topics.slot(of: id)
            else { continue }
            removeReplica(id, of: name, slot, update)
            topics[index]?.partitions[Int(id.index)].slot = nil
            runReplicasEffects()
        }
    }

    /// Closes a replica. Its log is deleted only if a metadata record removed it.
    private func close(_ id: TopicPartition, _ slot: PartitionSlot, _ update: MetadataUpdate) {
        fetchers.follow(nil, id, slot)
        replicas.remove(slot, as: update.removedReplicas[id] == nil ? .stray : .delete)
    }

    private func removeReplica(
        _ id: TopicPartition, of topic: String, _ slot: PartitionSlot, _ update: MetadataUpdate
    ) {
        close(id, slot, update)
        coordinate(topic, id.index, on: nil)
    }

    /// Which lives of brokers count: this one's, and those that may be in an ISR (KIP-841).
    private func learnBrokers(_ view: MetadataView) {
        var lives: [NodeID: Int64] = [:]
        for (node, broker) in view.image.brokers {
            if node == identity.settings.nodeID {
                replicas.brokerEpoch = broker.epoch
            } else if !broker.isFenced, !broker.isShuttingDown {
                lives[node] = broker.epoch
            }
        }
        replicas.brokersChanged(lives)
        replicas.fullBrokersChanged(view.image.fullBrokers)
        if !lives.isEmpty { upkeep.watchReplicas(now: now.instant) }
    }

    /// Replaces a partial update with the whole topic if the topic has grown, or if the shard has
    /// logs that failed to open and must be retried.
    private func completed(_ update: TopicUpdate, _ view: MetadataView) -> TopicUpdate {
        guard update.isPartial, let topic = view.image.topics[update.id] else { return update }
        let known = topics.index(id: update.id).flatMap { topics[$0]?.partitions.count }
        return known == topic.partitions.count && !replicas.hasUnopened
            ? update : TopicUpdate(topic, view)
    }

    private func apply(_ update: TopicUpdate, in metadata: MetadataUpdate) {
        let view = metadata.view
        let config = LogConfig(topic: update.overrides, view: view.config)
        let inSyncMin = view.inSyncMin(update.overrides)
        throttles.configure(update.id, update.overrides)
        let index = topics.index(id: update.id) ?? insert(update)
        guard var entry = topics[index] else { preconditionFailure("the topic was just found") }
        for partition in update.partitions {
            let place = Int(partition.index)
            if place >= entry.partitions.count {
                entry.partitions.append(
                    PartitionEntry(
                        id: TopicPartition(topic: update.id, index: Int32(place)), leader: .none,
                        leaderEpoch: .none, slot: nil, shard: nil))
            }
            let shard = Self.owner(of: update.name, partition.index, among: identity.count)
            entry.partitions[place].leader = partition.leader
            entry.partitions[place].leaderEpoch = partition.leaderEpoch
            entry.partitions[place].isHere = partition.replicas.contains(identity.settings.nodeID)
            let isLed = partition.leader == identity.settings.nodeID
            entry.partitions[place].shard = isLed ? shard : nil
            // Other shards number their slots themselves: a message names the partition's.
            guard shard == identity.index else { continue }
            entry.partitions[place].slot = assign(
                partition, of: update, config, inSyncMin, entry.partitions[place], metadata)
        }
        topics[index] = entry
        for partition in update.partitions {
            guard let slot = entry.partitions[Int(partition.index)].slot else { continue }
            replicas.configure(slot, config, inSyncMin: inSyncMin, now: now)
            tiering?.track(slot, self)
        }
    }

    /// Gives a partition of this shard its role, or its log away if another node has it now.
    /// - Returns: its slot, if this node has a replica.
    private func assign(
        _ partition: TopicUpdate.Partition, of topic: TopicUpdate, _ config: LogConfig,
        _ inSyncMin: Int, _ entry: PartitionEntry, _ metadata: MetadataUpdate
    ) -> PartitionSlot? {
        guard partition.replicas.contains(identity.settings.nodeID) else {
            if let slot = entry.slot { removeReplica(entry.id, of: topic.name, slot, metadata) }
            return nil
        }
        let known = entry.slot.flatMap { replicas[$0] }
        let former = (role: known?.role, epoch: known?.leaderEpoch)
        if partition.leader == identity.settings.nodeID, let known, known.partitionEpoch >= 0 {
            metrics.inSyncChanged(from: known.inSync.count, to: partition.isr.count)
        }
        let assignment = ReplicaAssignment(
            leader: partition.leader, leaderEpoch: partition.leaderEpoch,
            partitionEpoch: partition.partitionEpoch, replicas: partition.replicas,
            isr: partition.isr, inSyncMin: inSyncMin, adding: partition.adding)
        let assigned = replicas.assign(
            assignment, to: entry.id, of: topic.name, config, existing: entry.slot, now: now)
        guard let slot = assigned, let replica = replicas[slot],
            former.role != replica.role || former.epoch != replica.leaderEpoch
        else { return assigned }
        admissions.termChanged(of: entry.id)
        switch replica.role {
        case .leader:
            fetchers.follow(nil, entry.id, slot)
            coordinate(topic.name, partition.index, on: slot)
        case .follower(let leader):
            fetchers.follow(leader, entry.id, slot)
            coordinate(topic.name, partition.index, on: nil)
        case .idle:
            fetchers.follow(nil, entry.id, slot)
            coordinate(topic.name, partition.index, on: nil)
        }
        return slot
    }

    /// Whoever leads a partition of a coordinators' topic coordinates.
    /// - Parameter slot: nil if this node does not lead it any more.
    private func coordinate(_ topic: String, _ partition: Int32, on slot: PartitionSlot?) {
        switch topic {
        case GroupCoordinator.topic: groupCoordinators.assigned(partition, slot, self)
        case ShareCoordinator.topic: shares.coordinators.assigned(partition, slot, self)
        case TransactionCoordinator.topic:
            transactions.coordinators.assigned(partition, slot, self)
        default: break
        }
    }

    private func insert(_ update: TopicUpdate) -> Int {
        let isInternal =
            update.name == InternalTopic.consumerOffsets
            || update.name == InternalTopic.transactionState
            || update.name == InternalTopic.shareGroupState
        if identity.settings.topicsWithMetrics.contains(update.name) {
            traffic[update.id] = TopicTraffic()
        }
        return topics.insert(
            TopicEntry(
                id: update.id, name: update.name, partitions: [], isInternal: isInternal,
                poolTopic: JobOwnership.Topic(rawValue: update.name)))
    }

    private func remove(topic id: TopicID, _ update: MetadataUpdate) {
        guard let index = topics.index(id: id), let entry = topics[index] else { return }
        topics.remove(index)
        traffic[id] = nil
        throttles.configure(id, [:])
        for partition in entry.partitions {
            if let slot = partition.slot {
                close(partition.id, slot, update)
            } else {
                replicas.removeUnopened(partition.id, of: entry.name)
            }
        }
        runReplicasEffects()
        groupCoordinators.topicDeleted(entry.name, self)
        shares.coordinators.topicDeleted(entry.name, self)
        transactions.coordinators.topicDeleted(entry.name, self)
    }

    /// Broker-wide settings are the defaults of all topics.
    private func rederiveSettings(_ view: MetadataView) {
        if identity.index == 0 {
            configureNetwork(view)
            identity.directory.reserve.configure(minFreeBytes: view.config.diskMinFreeBytes)
            identity.directory.reserve.takeAllSpace(untilMs: view.config.diskDrillEndMs)
            effects.append(.configureCleaner(CleanerSettings(view.config)))
        }
        for name in topics.names {
            guard let index = topics.index(name: name), let entry = topics[index] else { continue }
            let overrides = view.topicOverrides(name)
            let config = LogConfig(topic: overrides, view: view.config)
            for case let slot? in entry.partitions.map(\.slot) {
                replicas.configure(
                    slot, config, inSyncMin: view.inSyncMin(overrides), now: now)
            }
        }
    }

    /// It is one for all shards' connections: one of them tells it.
    private func configureNetwork(_ view: MetadataView) {
        do throws(ConfigError) {
            let network = try DynamicNetwork(view.config, identity.settings.listeners)
            if let problem = network.problem {
                log.error(
                    "ignored an invalid dynamic network setting", code: "net.settings",
                    ["cause": .text(problem.description)])
            }
            effects.append(.configureNetwork(network))
        } catch {
            log.error(
                "cannot apply the changed network settings; keeping the previous settings",
                code: "net.settings", ["cause": .text(error.description)])
        }
    }
}

/// The names of topics that the brokers keep for themselves.
package enum InternalTopic {
    package static let consumerOffsets = "__consumer_offsets"
    package static let transactionState = "__transaction_state"
    package static let shareGroupState = "__share_group_state"
}
