internal import Coordinators
internal import MillraceBase
internal import MillraceProtocol
internal import Replication

/// A message between the share services of two shards.
package struct ShareMessage: Sendable {
    enum Content: Sendable {
        /// From a connection's shard to the session's.
        case request(ShareRequest)
        case disconnected(shard: Int, ConnectionKey)
        /// From a session's shard to the partitions'.
        case acknowledge(ShareMember, [(TopicPartition, [ShareAcknowledgement])], FetchWatch)
        case acquire(ShareAcquisition)
        case unwatch([TopicPartition], FetchWatch)
        case release(ShareMember, [TopicPartition])
        /// Back to the session's shard.
        case acknowledged(operation: UInt64, TopicPartition, ErrorCode)
        case acquired(ShareAcquisition, [(TopicPartition, ShareDelivery)])
        /// Back to the connection's shard.
        case response(ShareResponse)
        case call(CoordinatorCall<ShareCoordinator>)
        case answer(CoordinatorAnswer<ShareCoordinator>)
    }

    let content: Content
}

/// What happens in a share service by time.
enum ShareTimer: Equatable {
    case fetch(UInt64)
    case window(ShareKey)
    case stateCall(UInt64)
    case coordinator(partition: Int32)
}

/// A shard's part in share groups (KIP-932).
///
/// A request goes from its connection's shard to the shard that has its session (`ShareSessions`),
/// and on to those that lead its partitions (`ShareWindows`). These store their changes through
/// `ShareStateClient` in the share coordinators.
final class ShareService {
    let sessions = ShareSessions()
    let windows = ShareWindows()
    let state = ShareStateClient()
    let requests: CoordinatorRequests<ShareCoordinator>
    let coordinators: CoordinatorRunner<ShareCoordinator>
    /// This shard's connections that may have a session.
    private var connections: Set<ConnectionKey> = []
    /// What remains to be done in the current step. The parts never call each other back directly.
    private var work: [(Shard) -> Void] = []

    init() {
        requests = CoordinatorRequests()
        coordinators = CoordinatorRunner(gathering: requests)
    }

    var hasWork: Bool { !work.isEmpty }

    func enqueue(_ body: @escaping (Shard) -> Void) { work.append(body) }

    func runWork(_ shard: Shard) {
        while !work.isEmpty {
            let due = work
            work = []
            for body in due { body(shard) }
            while !shard.replicas.effects.isEmpty { shard.runReplicasEffects() }
        }
    }

    func post(_ target: Int, _ content: ShareMessage.Content, _ shard: Shard) {
        let message = ShareMessage(content: content)
        guard target == shard.identity.index else { return shard.post(target, .share(message)) }
        enqueue { $0.shares.received(message, $0) }
    }

    /// Passes a request of one of this shard's connections to its session.
    func route(_ request: ShareRequest, _ shard: Shard) {
        if let refusal = request.refusal(shard) { return refusal.send(shard) }
        connections.insert(request.token.connection)
        let home = Shard.owner(of: request.member.id.text, 0, among: shard.identity.count)
        post(home, .request(request), shard)
    }

    func closed(_ key: ConnectionKey, _ shard: Shard) {
        guard connections.remove(key) != nil else { return }
        for home in 0..<shard.identity.count {
            post(home, .disconnected(shard: shard.identity.index, key), shard)
        }
    }

    func received(_ message: ShareMessage, _ shard: Shard) {
        switch message.content {
        case .request(let request): sessions.handle(request, shard)
        case .disconnected(let origin, let key): sessions.disconnected(key, of: origin, shard)
        case .acknowledge(let member, let items, let origin):
            for (id, acknowledgements) in items {
                windows.acknowledge(acknowledgements, in: id, by: member, for: origin, shard)
            }
        case .acquire(let acquisition): windows.acquire(acquisition, shard)
        case .unwatch(let partitions, let watch):
            for slot in partitions.compactMap(shard.topics.slot(of:)) {
                shard.replicas[slot]?.unwatch(watch)
            }
        case .release(let member, let partitions): windows.release(member, partitions, shard)
        case .acknowledged(let operation, let id, let code):
            sessions.operations[operation]?.acknowledged(id, code, shard)
        case .acquired(let acquisition, let deliveries):
            sessions.operations[acquisition.origin.operation]?.acquired(
                deliveries, acquisition, shard)
        case .response(let response): response.send(shard)
        case .call(let call): coordinators.coordinate(call, shard)
        case .answer(let answer): requests.answered(answer, shard)
        }
    }

    func tick(_ timer: ShareTimer, _ shard: Shard) {
        switch timer {
        case .fetch(let id): sessions.operations[id]?.wake(shard)
        case .window(let key): windows.tick(key, shard)
        case .stateCall(let id): state.tick(id, shard)
        case .coordinator(let partition): coordinators.tick(partition, shard)
        }
    }
}

extension Sequence {
    /// The elements by topic, in the order of the topic ids.
    func byTopic(_ topic: (Element) -> TopicID) -> [(topic: TopicID, items: [Element])] {
        let all = Array(self)
        if let only = all.first.map(topic), all.allSatisfy({ topic($0) == only }) {
            return [(only, all)]
        }
        return Dictionary(grouping: all, by: topic).sorted { $0.key < $1.key }.map {
            ($0.key, $0.value)
        }
    }
}
