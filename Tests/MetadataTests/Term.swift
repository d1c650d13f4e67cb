import BrokerProtocol
import Metadata
import MillraceBase
import MillraceProtocol

/// An active controller with its log: what it appends is committed at once, unless `isHeld`.
struct Term {
    var controller: ActiveController
    var end: Offset
    /// What the log's bytes make, read back.
    var replayed: ClusterImage
    var isHeld = false
    var now = Moment(instant: .zero, timestamp: Timestamp(0))
    var batches: [[MetadataRecord]] = []
    var replies: [(ticket: ControllerTicket, reply: ControlReply)] = []
    var dials: [NodeID] = []
    var unclean: [String] = []
    var repairs: [RepairNotice] = []
    /// Where the brokers' logs end, if not all alike.
    var logEnds: [NodeID: LogEnd] = [:]
    /// Who is asked where its logs end, and does not answer.
    var silent: Set<NodeID> = []
    private var delta = ClusterDelta()
    private var tickets: UInt64 = 0
    private var connections: [NodeID: UInt64] = [:]

    /// - Parameters:
    ///   - image: what an earlier term left.
    ///   - predecessor: who led then, and how long ago it was heard.
    init(
        image: ClusterImage = ClusterImage(), isHeld: Bool = false,
        predecessor: (node: NodeID, silence: Duration)? = nil,
        _ body: (inout ControllerSettings) -> Void = { _ in }
    ) throws {
        var settings = ControllerSettings(clusterID: Cluster.id)
        settings.sessionTimeout = .seconds(3)
        body(&settings)
        let start = now.instant
        controller = ActiveController(
            settings: settings, rules: StubRules(), bootstrap: Bootstrap.records(), image: image,
            predecessor: predecessor.map { ($0.node, start + (.zero - $0.silence)) },
            random: SeededGenerator(seed: 7), at: now)
        (replayed, self.isHeld) = (image, isHeld)
        end = image.end + 1  // the mark of the new leader
        try step(.started)
        if !isHeld { try step(.committed(to: end)) }
    }

    var image: ClusterImage { controller.staged }

    mutating func step(_ event: ControllerEvent) throws {
        var effects: [ControllerEffect] = []
        controller.step(event, logEnd: end, at: now, into: &effects)
        let before = end
        var asked: [(NodeID, UInt64, [TopicPartition])] = []
        for effect in effects {
            switch effect {
            case .append(let records):
                batches.append(records)
                for record in records {
                    try replayed.apply(MetadataRecord(record.bytes()), at: end, into: &delta)
                    end = end + 1
                }
            case .reply(let ticket, let reply): replies.append((ticket, reply))
            case .electedUncleanly(let partitions): unclean += partitions
            case .repair(let notice): repairs.append(notice)
            case .dial(let node, _, _, _, _): dials.append(node)
            case .askLogEnds(let node, let round, let partitions):
                asked.append((node, round, partitions))
            }
        }
        for (node, round, partitions) in asked {
            let end = logEnds[node] ?? LogEnd(epoch: LeaderEpoch(0), offset: Offset(5))
            let known = silent.contains(node) ? [] : partitions
            let ends = Dictionary(uniqueKeysWithValues: known.map { ($0, end) })
            try step(.logEnds(node, round: round, ends))
        }
        if end > before, !isHeld { try step(.committed(to: end)) }
    }

    mutating func pass(_ duration: Duration) throws {
        now.instant = now.instant + duration
        try step(.tick)
    }

    /// The answer, if it came at once.
    @discardableResult
    mutating func ask(
        _ request: ControlRequest, connection: UInt64? = nil
    ) throws -> ControlReply? {
        tickets += 1
        let ticket = ControllerTicket(tickets)
        try step(.request(request, ticket, connection: connection))
        return replies.last { $0.ticket == ticket }?.reply
    }

    // MARK: Brokers

    func epoch(of node: NodeID) -> Int64 { image.brokers[node]?.epoch ?? -1 }

    /// A new process registers over a new connection; the answer's code.
    @discardableResult
    mutating func register(
        _ node: NodeID, previous: Int64 = -1, disk: UInt64 = 9, rack: String? = nil,
        on connection: UInt64? = nil, _ body: (inout BrokerRegistrationRequest) -> Void = { _ in }
    ) throws -> Int16 {
        var request = BrokerRegistrationRequest()
        (request.brokerId, request.clusterId) = (node.rawValue, Cluster.id)
        request.incarnationId = Uuid(high: 77, low: tickets)
        request.logDirs = [Uuid(high: UInt64(node.rawValue), low: disk)]
        (request.previousBrokerEpoch, request.rack) = (previous, rack)
        var listener = BrokerRegistrationRequest.Listener()
        (listener.name, listener.host, listener.port) = ("PLAINTEXT", "host", 9092)
        request.listeners = [listener]
        body(&request)
        let connection = connection ?? 1000 + tickets
        let reply = try ask(.registerBroker(request), connection: connection)
        guard case .registerBroker(let response) = reply else { return -1 }
        if response.errorCode == 0 { connections[node] = connection }
        return response.errorCode
    }

    @discardableResult
    mutating func heartbeat(
        _ node: NodeID, _ body: (inout BrokerHeartbeatRequest) -> Void = { _ in }
    ) throws -> BrokerHeartbeatResponse {
        var request = BrokerHeartbeatRequest()
        (request.brokerId, request.brokerEpoch) = (node.rawValue, epoch(of: node))
        request.currentMetadataOffset = end.rawValue - 1
        body(&request)
        let connection = connections[node] ?? 1000 + tickets
        connections[node] = connection
        let reply = try ask(.heartbeat(request), connection: connection)
        guard case .heartbeat(let response) = reply else { return BrokerHeartbeatResponse() }
        return response
    }

    /// Registers, and beats once with all metadata; its epoch.
    @discardableResult
    mutating func serve(
        _ node: NodeID, previous: Int64 = -1, disk: UInt64 = 9, rack: String? = nil
    ) throws -> Int64 {
        try register(node, previous: previous, disk: disk, rack: rack)
        try heartbeat(node)
        return epoch(of: node)
    }

    mutating func close(_ node: NodeID) throws {
        guard let connection = connections[node] else { return }
        try step(.connectionClosed(connection))
    }

    /// The process is gone: nobody listens any more.
    mutating func die(_ node: NodeID) throws {
        try close(node)
        for _ in 0..<2 { try step(.dialed(node, epoch: epoch(of: node), isRefused: true)) }
    }

    // MARK: Topics

    /// A topic with one partition on these replicas.
    mutating func create(_ name: String, on replicas: [NodeID], minInSync: Int = 2) throws {
        var assignment = CreateTopicsRequest.Topic.Assignment()
        (assignment.partitionIndex, assignment.brokerIds) = (0, replicas.map(\.rawValue))
        var config = CreateTopicsRequest.Topic.Config()
        (config.name, config.value) = ("min.insync.replicas", "\(minInSync)")
        var topic = CreateTopicsRequest.Topic()
        (topic.name, topic.numPartitions, topic.replicationFactor) = (name, -1, -1)
        (topic.assignments, topic.configs) = ([assignment], [config])
        var request = CreateTopicsRequest()
        request.topics = [topic]
        try ask(.createTopics(request))
    }

    func partition(_ name: String) -> PartitionImage? {
        image.topic(named: name)?[partition: 0]
    }
}
