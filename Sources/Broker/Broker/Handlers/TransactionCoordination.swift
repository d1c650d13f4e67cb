internal import Coordinators
internal import Metadata
internal import MillraceBase
internal import MillraceProtocol
internal import Settings

extension TransactionCoordinator: ShardCoordinator {
    static var topic: String { InternalTopic.transactionState }

    static func maker(for shard: Shard) -> () -> TransactionCoordinator {
        var settings = TransactionSettings(shard.identity.settings.transactions)
        settings.mutations = shard.identity.brokenRules.transactions
        return { [settings] in TransactionCoordinator(settings: settings) }
    }

    static func timer(partition: Int32) -> ShardTimer { .transactions(partition: partition) }
    static func message(_ call: CoordinatorCall<Self>) -> ShardMessage { .transaction(call) }
    static func message(_ answer: CoordinatorAnswer<Self>) -> ShardMessage { .transacted(answer) }

    /// A topic that is gone needs no marker, which is seen when one is to be written.
    static func events(deleted topic: String) -> [TransactionEvent] { [] }
    func missedEvents(_ view: MetadataView) -> [TransactionEvent] { [] }

    static func carryOut(_ order: TransactionOrder, for term: CoordinatorTerm, _ shard: Shard) {
        switch order {
        case .allocateProducerID:
            shard.producerIDs.next(shard) { shard, id in
                shard.transactions.coordinators.tell(.producerID(id), to: term, shard)
            }
        case .mark(let markers): MarkerDelivery.deliver(markers, for: term, shard)
        case .count(let state, let change): shard.metrics.transactionsChanged(state, by: change)
        case .countTimeout: shard.metrics.transactionTimeouts.add()
        }
    }
}

extension TransactionSettings {
    /// As the node's settings say.
    fileprivate init(_ transactions: NodeSettings.Transactions) {
        self.init()
        timeoutMaxMs = transactions.timeoutMaxMs
        timeoutCheckInterval = transactions.timeoutCheckInterval
        idExpiration = transactions.idExpiration
        expiryCheckInterval = transactions.expiryCheckInterval
        completionDelay = transactions.completionDelay
    }
}

/// Brings the markers of a transaction whose end is decided to the leaders of its partitions.
///
/// Each partition is told of to the coordinator once: it has its marker, it is gone, or it refused.
/// Who refused is asked again by the coordinator, which may find another leader then.
enum MarkerDelivery {
    /// So long a leader may take: a marker is answered once all replicas in sync have it.
    private static let timeout = Duration.seconds(30)

    static func deliver(_ markers: EndMarkers, for term: CoordinatorTerm, _ shard: Shard) {
        // The whole image, which is that of the coordinator's election at least: a topic that is
        // not in it was deleted, for the transaction had it before.
        guard let image = shard.view?.image else {
            preconditionFailure("who coordinates was told the metadata")
        }
        var unreachable: Set<NamedPartition> = []
        var gone: Set<NamedPartition> = []
        var leaders: [NodeID: Set<NamedPartition>] = [:]
        for partition in markers.partitions {
            let partitions = image.topic(named: partition.topic)?.partitions ?? []
            guard partition.index >= 0, Int(partition.index) < partitions.count else {
                gone.insert(partition)
                continue
            }
            let leader = partitions[Int(partition.index)].leader
            if leader == .none {
                unreachable.insert(partition)
            } else {
                leaders[leader, default: []].insert(partition)
            }
        }
        for leader in leaders.keys.sorted() {
            ask(leader, markers.only(leaders[leader] ?? []), for: term, shard)
        }
        if !unreachable.isEmpty {
            tell(markers.only(unreachable), refused: unreachable, for: term, shard)
        }
        if !gone.isEmpty || markers.partitions.isEmpty {
            tell(markers.only(gone), refused: [], for: term, shard)
        }
    }

    private static func tell(
        _ markers: EndMarkers, refused: Set<NamedPartition>, for term: CoordinatorTerm,
        _ shard: Shard
    ) {
        shard.transactions.coordinators.tell(.marked(markers, refused: refused), to: term, shard)
    }

    private static func ask(
        _ leader: NodeID, _ markers: EndMarkers, for term: CoordinatorTerm, _ shard: Shard
    ) {
        let request = WriteTxnMarkersRequest(markers, coordinatorEpoch: term.leaderEpoch.rawValue)
        guard leader != shard.identity.settings.nodeID else {
            return shard.markers.write(request, shard) { shard, response in
                answered(markers, response, for: term, shard)
            }
        }
        shard.peerCalls.ask(
            leader, request, api: .writeTxnMarkers, version: 2, oldest: 1, timeout: timeout, shard
        ) { (shard, response: WriteTxnMarkersResponse?) in
            answered(markers, response, for: term, shard)
        }
    }

    private static func answered(
        _ markers: EndMarkers, _ response: WriteTxnMarkersResponse?,
        for term: CoordinatorTerm, _ shard: Shard
    ) {
        var refused = markers.partitions
        for topic in response?.markers.first?.topics ?? [] {
            for place in topic.partitions {
                let partition = NamedPartition(topic.name, place.partitionIndex)
                switch ErrorCode(rawValue: place.errorCode) {
                // A later epoch has been there: the transaction was ended, by an administrator.
                case .none, .invalidProducerEpoch: refused.remove(partition)
                // Either there is a later coordinator, and nothing that this one still does counts,
                // or somebody wrote a marker in its place, and will not let it have the last word.
                case .transactionCoordinatorFenced:
                    refused.remove(partition)
                    shard.log.warn(
                        "transaction marker rejected: the partition has a marker from a newer "
                            + "coordinator epoch", code: "transaction.fenced",
                        [
                            "transactional_id": .text(markers.transactionalID),
                            "partition": .text("\(topic.name)-\(place.partitionIndex)"),
                        ])
                default: break
                }
            }
        }
        tell(markers, refused: refused, for: term, shard)
    }
}

extension EndMarkers {
    fileprivate func only(_ partitions: Set<NamedPartition>) -> EndMarkers {
        var part = self
        part.partitions = partitions
        return part
    }
}

extension WriteTxnMarkersRequest {
    fileprivate init(_ markers: EndMarkers, coordinatorEpoch: Int32) {
        self.init()
        var marker = Marker()
        (marker.producerId, marker.producerEpoch) = (markers.producer.id, markers.producer.epoch)
        marker.transactionResult = markers.isCommit
        marker.coordinatorEpoch = coordinatorEpoch
        marker.transactionVersion = markers.raisedEpoch ? 2 : 0
        marker.topics = Dictionary(grouping: markers.partitions, by: \.topic)
            .sorted { $0.key < $1.key }.map { name, places in
                var topic = Marker.Topic()
                (topic.name, topic.partitionIndexes) = (name, places.map(\.index).sorted())
                return topic
            }
        self.markers = [marker]
    }
}
