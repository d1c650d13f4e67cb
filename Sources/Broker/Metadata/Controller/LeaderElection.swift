internal import BrokerProtocol
internal import MillraceBase
internal import MillraceProtocol

/// Finds new leaders when brokers come or go, over all partitions in one pass, and gathers what the
/// log is to say of it.
struct LeaderElection {
    private let settings: ControllerSettings
    private let image: ClusterImage
    /// Brokers that may lead. One that is about to come or go in the same decision is put right
    /// here: the image does not know yet.
    var active: Set<NodeID>
    private let full: Set<NodeID>
    private(set) var records: [MetadataRecord] = []
    /// Partitions whose new leader may lack something that was committed.
    private(set) var unclean: [String] = []
    /// Partitions that get a leader once their logs are compared.
    private(set) var contested: [TopicPartition] = []
    /// What a comparison found.
    private let logEnds: [TopicPartition: [NodeID: LogEnd]]

    init(
        controller: Controller, image: ClusterImage,
        logEnds: [TopicPartition: [NodeID: LogEnd]] = [:]
    ) {
        (settings, self.image, self.logEnds) = (controller.settings, image, logEnds)
        active = Set(image.brokers.keys.filter(image.isActive))
        full = image.fullBrokers
    }

    /// Brokers leave every ISR, and lead nothing.
    ///
    /// - Parameters:
    ///   - lost: the one of them that may lack what it had.
    ///   - isEmptied: it has nothing any more.
    ///   - topics: the only topics of which it may lack something; nil for all.
    mutating func leave(
        _ gone: [NodeID], lost broker: NodeID = .none, isEmptied: Bool = false,
        in topics: Set<TopicID>? = nil
    ) {
        active.subtract(gone)
        scan { topic, partition in
            let lost = topics?.contains(topic) == false ? .none : broker
            let isLeader = gone.contains(partition.leader)
            guard
                isLeader || partition.isr.contains(where: gone.contains)
                    || partition.eligibleLeaders.contains(lost)
                    || isEmptied && partition.lastKnownEligibleLeaders.contains(lost)
            else { return nil }
            return ISRChange(
                isr: partition.isr.filter { !gone.contains($0) }, lost: lost, isEmptied: isEmptied,
                endsTerm: isLeader)
        }
    }

    /// Brokers with a full or slow disk hand over leadership to another in-sync replica. They
    /// leave an ISR only if it keeps `min.insync.replicas`, so that a cluster whose disks are all
    /// full still commits offsets and transactions.
    mutating func relieveFullBrokers() {
        guard !full.isEmpty else { return }

        for (_, topic) in image.topics {
            for (index, partition) in topic.partitions.enumerated()
            where partition.isr.contains(where: full.contains) {
                var relieved = partition
                relieved.isr.removeAll(where: full.contains)
                guard relieved.isr.contains(where: active.contains) else { continue }

                let minimum = configuredMinInSync(own: ownMinInSync(of: topic))
                let isEnough = relieved.hasEnoughInSync(minInSync: minimum)
                var next = ISRChange(isr: isEnough ? relieved.isr : partition.isr)
                next.replacesFullLeader = true
                change(Int32(index), of: topic, partition, to: next)
            }
        }
    }

    /// A replica's log is damaged. As the leader, it hands over. As a follower, it leaves the ISR
    /// if enough others remain. The new leader epoch lets it copy the log again.
    mutating func relieve(
        damaged node: NodeID, _ index: Int32, of topic: TopicImage, _ partition: PartitionImage
    ) -> PartitionImage {
        var next = ISRChange(isr: partition.isr, replacesLeader: true)
        if partition.leader != node {
            var rest = partition
            rest.isr.removeAll { $0 == node }
            let minimum = configuredMinInSync(own: ownMinInSync(of: topic))
            guard rest.hasEnoughInSync(minInSync: minimum) else { return partition }
            next = ISRChange(isr: rest.isr, lost: node, endsTerm: true)
        }
        return change(index, of: topic, partition, to: next)
    }

    /// Finds leaders for partitions that have none.
    ///
    /// - Parameter restoresPreferred: also gives partitions back to their first replicas.
    mutating func fill(restoresPreferred: Bool = false) {
        let active = active
        scan { _, partition in
            if partition.leader == .none { return ISRChange(isr: partition.isr) }
            guard restoresPreferred, let first = partition.replicas.first,
                partition.leader != first, partition.isr.contains(first), active.contains(first)
            else { return nil }
            return ISRChange(isr: partition.isr, prefersFirst: true)
        }
    }

    /// Finds leaders for those of some partitions that still have none.
    mutating func fill(_ partitions: some Sequence<TopicPartition>) {
        for id in partitions {
            guard let topic = image.topics[id.topic], let partition = topic[partition: id.index],
                partition.leader == .none
            else { continue }
            change(id.index, of: topic, partition, to: ISRChange(isr: partition.isr))
        }
    }

    /// Ends what a controller left undone that was replaced while it fenced a broker: many changes
    /// are more than one batch, and each batch is committed for itself.
    mutating func mend() {
        let active = active
        scan { _, partition in
            // A controller of an older release does not complete reassignments.
            guard partition.leader != .none,
                !partition.isr.allSatisfy(active.contains) || partition.canCompleteReassignment
            else { return nil }
            return ISRChange(
                isr: partition.isr.filter(active.contains),
                endsTerm: !active.contains(partition.leader))
        }
    }

    /// Changes one partition; what it is then.
    @discardableResult
    mutating func change(
        _ index: Int32, of topic: TopicImage, _ partition: PartitionImage, to change: ISRChange,
        _ rules: PartitionElection.Rules? = nil
    ) -> PartitionImage {
        let id = TopicPartition(topic: topic.id, index: index)
        var election = PartitionElection(
            partition, active: active, full: full, rules: rules ?? self.rules(of: topic),
            logEnds: logEnds[id], mutations: settings.mutations)
        let record = election.change(change)
        if election.isContested { contested.append(id) }
        guard var record else { return partition }
        record.directories = record.replicas.map { directories(of: $0, formerly: partition) }
        if election.isUnclean, !isTransient(topic) {
            unclean.append("\(topic.name)-\(index)")
            // `ActiveController` sets the time when it appends the record.
            if !settings.imitatesKafka { record.uncleanElectionMs = 0 }
        }
        append(record, index, of: topic)
        var changed = partition
        changed.apply(record)
        return changed
    }

    /// The log directory of each replica: an existing replica keeps its directory.
    private func directories(of replicas: [Int32], formerly partition: PartitionImage) -> [Uuid] {
        replicas.map { id in
            zip(partition.replicas, partition.directories).first { $0.0.rawValue == id }?.1
                ?? ReplicaPlacer(image: image).directory(of: NodeID(id))
        }
    }

    /// Raises the partition epoch, so that no question that was asked before is granted.
    mutating func close(_ index: Int32, of topic: TopicImage) {
        append(PartitionChangeRecord(), index, of: topic)
    }

    /// Another `min.insync.replicas`: where the ISR is enough now, more will be committed than
    /// those have who left it, and they are eligible no more.
    ///
    /// - Parameter name: a topic's; empty for all that have no setting of their own.
    /// - Returns: whether somebody stays eligible, so that not all may be forgotten.
    mutating func settle(topic name: String, minInSync: Int) -> Bool {
        guard name.isEmpty else {
            guard let id = image.topicIDs[name], let topic = image.topics[id] else { return false }
            return settle(topic, minInSync)
        }
        var isKept = false
        for (_, topic) in image.topics {
            if ownMinInSync(of: topic) == nil {
                isKept = settle(topic, minInSync) || isKept
            } else if topic.partitions.contains(where: Self.isAwaiting) {
                // Nothing changes for it, and who may lead it is not to be forgotten with others.
                isKept = true
            }
        }
        return isKept
    }

    private mutating func settle(_ topic: TopicImage, _ minInSync: Int) -> Bool {
        var isKept = false
        for (index, partition) in topic.partitions.enumerated() {
            if !partition.hasEnoughInSync(minInSync: minInSync) {
                isKept = isKept || Self.isAwaiting(partition)
            } else if !partition.eligibleLeaders.isEmpty {
                var record = PartitionChangeRecord()
                record.eligibleLeaderReplicas = []
                append(record, Int32(index), of: topic)
            }
        }
        return isKept
    }

    /// Whether somebody who is not in sync is known to have what was committed, or to have had it.
    private static func isAwaiting(_ partition: PartitionImage) -> Bool {
        !partition.eligibleLeaders.isEmpty || !partition.lastKnownEligibleLeaders.isEmpty
    }

    private mutating func append(
        _ change: PartitionChangeRecord, _ index: Int32, of topic: TopicImage
    ) {
        var record = change
        (record.topicId, record.partitionId) = (topic.id.uuid, index)
        records.append(.partitionChange(record))
    }

    private mutating func scan(_ wanted: (TopicID, PartitionImage) -> ISRChange?) {
        for (_, topic) in image.topics {
            // Looked up only where something changes: there may be a million partitions.
            var rules: PartitionElection.Rules?
            for (index, partition) in topic.partitions.enumerated() {
                guard let change = wanted(topic.id, partition) else { continue }
                let known = rules ?? self.rules(of: topic)
                rules = known
                self.change(Int32(index), of: topic, partition, to: change, known)
            }
        }
    }

    /// Whether the topic declares that losing its records is harmless.
    private func isTransient(_ topic: TopicImage) -> Bool {
        image.configs[ConfigResource(.topic, topic.name)]?["millrace.transient"]?.trimmed
            .lowercased() == "true"
    }

    private func ownMinInSync(of topic: TopicImage) -> Int? {
        image.configs[ConfigResource(.topic, topic.name)]?[Controller.minInSync]
            .flatMap { Int($0.trimmed) }
    }

    private var hasEligibleLeaders: Bool {
        image.featureLevel("eligible.leader.replicas.version") > 0
            && image.metadataLevel >= MetadataLevel.eligibleLeaders
    }

    /// Without the feature, the eligible replicas are still recorded if the records have the
    /// fields and no Kafka controller, which would discard them, can take over.
    private var keepsLastInSync: Bool {
        guard !hasEligibleLeaders else { return false }
        return image.metadataLevel < MetadataLevel.eligibleLeaders
            || image.controllers.keys.contains(where: image.isKafkaController)
    }

    /// How many must be in sync for anything to be committed.
    /// - Parameter own: a topic's setting, if it has one.
    func minInSync(own: Int?) -> Int {
        // Without eligible leader replicas leaders commit by their own settings, down to one in
        // sync, as in Kafka: then only the last of the ISR has everything.
        hasEligibleLeaders ? configuredMinInSync(own: own) : 1
    }

    private func configuredMinInSync(own: Int?) -> Int {
        let all = image.configs[ConfigResource(.broker, "")]?[Controller.minInSync]
        return own ?? all.flatMap { Int($0.trimmed) } ?? settings.minInSync
    }

    func rules(of topic: TopicImage) -> PartitionElection.Rules {
        let all = image.configs[ConfigResource(.broker, "")]
        let unclean =
            image.configs[ConfigResource(.topic, topic.name)]?[Controller.unclean]
            ?? all?[Controller.unclean]
        return PartitionElection.Rules(
            minInSync: minInSync(own: ownMinInSync(of: topic)),
            allowsUnclean: unclean.map { $0.trimmed.lowercased() == "true" }
                ?? settings.allowsUnclean,
            keepsLastInSync: keepsLastInSync)
    }
}
