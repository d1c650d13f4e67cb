internal import MillraceBase
internal import MillraceClientCore
internal import MillraceNet
internal import MillraceProtocol

/// Sends the requests of an `Admin` on its event loop.
final class AdminDriver {
    /// A set of connections. A broker responds in order on each connection, and a timeout closes
    /// it, so requests that may stall or that time out early have their own.
    enum Channel {
        case main, limited, quorum, probe

        /// The channel for a request of a client that normally uses this one.
        func carrying(_ api: ApiKey) -> Channel {
            switch api {
            case .describeQuorum, .listPartitionReassignments: .quorum
            case .apiVersions: .probe
            default: self
            }
        }
    }

    /// A request and how to send it.
    struct Call: Sendable {
        var request: any Message
        var api: ApiKey
        var channel: Channel
        var timeout: Duration

        /// Whether the request changes nothing, so that several brokers may receive it.
        fileprivate var isRead: Bool {
            switch api {
            case .describeCluster, .describeConfigs, .describeQuorum, .findCoordinator,
                .listPartitionReassignments:
                true
            default: (request as? MetadataRequest)?.allowAutoTopicCreation == false
            }
        }
    }

    /// Delivers the first result of several attempts.
    private final class FirstResult<Answer> {
        private(set) var body: ((Result<Answer, ClientError>) -> Void)?
        /// Starts the next attempt.
        var timer: LoopTimerID?

        init(_ body: @escaping (Result<Answer, ClientError>) -> Void) { self.body = body }

        func finish(_ result: Result<Answer, ClientError>) { body.take()?(result) }
    }

    /// How long a read waits for one broker before it is also sent to the next.
    private static let backupDelay = Duration.milliseconds(250)
    private static let backupsMax = 3

    private let router: Router
    private var routers: [Channel: Router]
    /// The unfenced brokers of the latest response that listed them.
    private var brokers: [NodeID] = []

    init(_ router: Router) { (self.router, routers) = (router, [.main: router]) }

    /// Sends a request, after looking up the target's address if it is unknown.
    func ask<Answer: Message>(
        _ call: Call, _ target: RequestTarget,
        _ body: @escaping @Sendable (Result<Answer, ClientError>) -> Void
    ) {
        guard case .node(let node) = target else { return sendToAny(call, body) }
        guard !router.knows(node) else { return send(call, target, body) }
        let metadata = Admin.metadataRequest([], creating: false)
        var lookup = call
        (lookup.request, lookup.api) = (metadata, .metadata)
        sendToAny(lookup) { [unowned self] (found: Result<MetadataResponse, _>) in
            if case .failure(let error) = found { return body(.failure(error)) }
            send(call, target, body)
        }
    }

    /// The connection to a frozen broker or a dead host looks healthy until a request times out.
    /// Backup requests keep reads from waiting for that.
    private func sendToAny<Answer: Message>(
        _ call: Call, _ body: @escaping (Result<Answer, ClientError>) -> Void
    ) {
        guard call.isRead, brokers.count > 1 else { return send(call, .any, body) }
        let first = FirstResult(body)
        send(call, .any) { [unowned self] (result: Result<Answer, ClientError>) in
            if let timer = first.timer.take() { router.loop.cancel(timer) }
            first.finish(result)
        }
        scheduleBackup(call, to: brokers.shuffled().prefix(Self.backupsMax), first)
    }

    private func scheduleBackup<Answer: Message>(
        _ call: Call, to nodes: ArraySlice<NodeID>, _ first: FirstResult<Answer>
    ) {
        guard let node = nodes.first else { return }
        let due = router.loop.now + Self.backupDelay
        first.timer = router.loop.schedule(at: due) { [unowned self] in
            first.timer = nil
            guard first.body != nil else { return }
            send(call, .node(node)) { (result: Result<Answer, ClientError>) in
                // Only the original request reports a failure.
                if case .success = result { first.finish(result) }
            }
            scheduleBackup(call, to: nodes.dropFirst(), first)
        }
    }

    private func send<Answer: Message>(
        _ call: Call, _ target: RequestTarget,
        _ body: @escaping (Result<Answer, ClientError>) -> Void
    ) {
        let (api, router) = (call.api, routers[call.channel] ?? Router(beside: router))
        routers[call.channel] = router
        router.send(
            api, call.request, versionMax: ClientRequest.versionMax(of: api), to: target,
            timeout: call.timeout
        ) { [unowned self] result in
            body(
                result.flatMap { answer in
                    do throws(CodecError) {
                        let read = try answer.decoded(as: Answer.self)
                        note(read)
                        return .success(read)
                    } catch { return .failure(.malformed("\(api.name): \(error)")) }
                })
        }
    }

    var throttle: BrokerThrottle? { router.throttle }

    /// Records the addresses and the throttle of a response.
    private func note(_ answer: some Message) {
        if let metadata = answer as? MetadataResponse {
            brokers = metadata.brokers.map { NodeID($0.nodeId) }
            router.note(metadata)
        } else if let found = answer as? FindCoordinatorResponse {
            for broker in found.coordinators {
                router.locate(NodeID(broker.nodeId), host: broker.host, port: broker.port)
            }
        } else if let cluster = answer as? DescribeClusterResponse {
            brokers = Admin.serving(cluster)
            router.locateAll(cluster.brokers.map { (NodeID($0.brokerId), $0.host, $0.port) })
        } else if let produced = answer as? ProduceResponse {
            router.note(BrokerThrottle(produced))
        } else if let fetched = answer as? DetachedFetchResponse {
            router.note(BrokerThrottle(fetched.body))
        }
    }

    func close() { for router in routers.values { router.close() } }
}
