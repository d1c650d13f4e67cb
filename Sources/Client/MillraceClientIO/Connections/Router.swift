package import MillraceBase
package import MillraceClientCore
package import MillraceNet
internal import MillraceProtocol

/// A client's connections: one to each broker that it speaks with, made when first needed. Used on
/// its loop's thread only.
package final class Router {
    package let loop: EventLoop
    private let settings: ClientSettings
    private let tls: TLSContextHolder?
    private let brokers: KnownBrokers
    private var links: [BrokerAddress: ClientLink] = [:]
    private var probe: FencingProbe?
    /// False for the router of a `FencingProbe`.
    var checksFencing = true
    /// The address that a request for any broker tries last.
    var avoided: BrokerAddress?

    package init(_ loop: EventLoop, _ settings: ClientSettings) throws(ClientError) {
        self.loop = loop
        self.settings = settings
        brokers = KnownBrokers()
        try settings.sasl?.validate()
        do throws(NetError) {
            tls = try settings.tls.map { settings throws(NetError) in
                try TLSContextHolder(settings, role: .client)
            }
        } catch { throw .settings(error.description) }
    }

    /// Another one for the same client, with connections of its own: a broker answers what comes by
    /// one connection in order, and not everything can wait for records.
    package init(beside other: Router, requestTimeout: Duration? = nil) {
        var own = other.settings
        own.requestTimeout = requestTimeout ?? own.requestTimeout
        (loop, settings, tls) = (other.loop, own, other.tls)
        brokers = other.brokers
    }

    var connectTimeout: Duration { settings.connectTimeout }
    var discovered: DiscoveredBrokers { settings.discovered }

    /// Notes where a broker is.
    package func locate(_ node: NodeID, host: String, port: Int32) {
        guard node.rawValue >= 0, let port = UInt16(exactly: port), !host.isEmpty else { return }
        brokers.addresses[node] = BrokerAddress(host: host, port: port)
    }

    /// Records a response's complete list of brokers, for other clients too.
    func locateAll(_ listed: [(node: NodeID, host: String, port: Int32)]) {
        for (node, host, port) in listed { locate(node, host: host, port: port) }
        settings.discovered.replace(with: listed.compactMap { brokers.addresses[$0.node] })
    }

    /// The latest throttle of this client, unless it ended long ago.
    var throttle: BrokerThrottle? { brokers.throttle.flatMap { $0.isRecent ? $0 : nil } }

    func note(_ throttle: BrokerThrottle?) { if let throttle { brokers.throttle = throttle } }

    /// Whether a broker's address is known.
    func knows(_ node: NodeID) -> Bool { brokers.addresses[node] != nil }

    /// Sends a machine's request; record bytes of the answer are copied out of the frame.
    package func send(
        _ request: ClientRequest, to target: RequestTarget,
        _ completion: @escaping (Result<ClientResponse, ClientError>) -> Void
    ) {
        let timeout = settings.requestTimeout + .milliseconds(Int64(request.heldMs))
        let hasAnswer = request.hasAnswer
        send(
            request.api, request.message, versionMax: request.versionMax, hasAnswer: hasAnswer,
            to: target, timeout: timeout
        ) { [unowned self] result in
            completion(
                result.flatMap { answer in
                    guard hasAnswer else { return .success(.produce(ProduceResponse())) }
                    let read = Self.read(request, answer)
                    switch read {
                    case .success(.metadata(let response)): note(response)
                    case .success(.produce(let response)): note(BrokerThrottle(response))
                    case .success(.fetch(let response)): note(BrokerThrottle(response))
                    default: break
                    }
                    return read
                })
        }
    }

    /// Sends any request; `completion` reads the answer during its call.
    func send(
        _ api: ApiKey, _ message: any Message, versionMax: Int16, hasAnswer: Bool = true,
        to target: RequestTarget, timeout: Duration,
        _ completion: @escaping PendingRequest.Completion
    ) {
        let request = PendingRequest(
            api, message, versionMax: versionMax, hasAnswer: hasAnswer, completion)
        let firstCheck = loop.now + delayBeforeCheck(of: message, to: target)
        watch(request, at: firstCheck, sent: loop.now, timeout: timeout)
        switch target {
        case .node(let node):
            guard let address = brokers.addresses[node] else {
                return finish(
                    request,
                    .unreachable("broker \(node.rawValue) is not reachable: address unknown"))
            }
            let link = link(to: address)
            request.link = link
            link.send(tracked(request))
        case .any: sendToAny(request)
        }
    }

    private func delayBeforeCheck(of message: any Message, to target: RequestTarget) -> Duration {
        if let probe, case .node(let node) = target,
            brokers.addresses[node].map(probe.fenced.contains) == true
        {
            return FencingProbe.interval
        }
        let held = Duration.milliseconds((message as? FetchRequest)?.maxWaitMs ?? 0)
        return max(FencingProbe.firstDelay, held + FencingProbe.firstDelay / 2)
    }

    /// Before its first response, a client knows only its bootstrap servers.
    private var knowsSeveralBrokers: Bool {
        let found = max(brokers.addresses.count, settings.discovered.addresses.count)
        return (found > 0 ? found : settings.bootstrap.count) > 1
    }

    /// Checks at growing intervals whether a request's broker was fenced, until the timeout.
    private func watch(
        _ request: PendingRequest, at time: Instant, sent: Instant, timeout: Duration
    ) {
        guard checksFencing, time < sent + timeout else {
            return giveUp(request, at: sent + timeout, afterSilence: timeout)
        }
        request.timer = loop.schedule(at: time) { [unowned self] in
            let pause = max(FencingProbe.interval, (loop.now - sent) / 4)
            watch(request, at: loop.now + pause, sent: sent, timeout: timeout)
            guard request.link?.isSilent(for: FencingProbe.interval) == true, knowsSeveralBrokers
            else { return }
            if probe == nil { probe = FencingProbe(beside: self) }
            probe?.check(request)
        }
    }

    /// Gives a request up once its broker has been silent for so long: a large answer may take
    /// longer.
    private func giveUp(
        _ request: PendingRequest, at deadline: Instant, afterSilence timeout: Duration
    ) {
        request.timer = loop.schedule(at: deadline) { [unowned self] in
            let link = request.link
            if let link, link.isReady, let last = link.lastReceived, last + timeout > loop.now {
                return giveUp(request, at: last + timeout, afterSilence: timeout)
            }
            if let link, let silence = link.silence {
                // The connection has its own timeout. Starting again would repeat the handshake
                // with a broker that may be too busy to finish one.
                let error = ClientError.unreachable(link.why(silence))
                for each in [request] + link.removeUnsent() { each.finish(.failure(error)) }
                return
            }
            request.finish(.failure(.timedOut(request.api.name, cause: throttle)))
            // What is behind it would wait as long.
            link?.close("the \(request.api.name) request timed out")
        }
    }

    /// Gives up the timer with the outcome.
    private func tracked(_ request: PendingRequest) -> PendingRequest {
        request.attempt { [unowned self] in conclude(request, $0) }
    }

    private func finish(_ request: PendingRequest, _ error: ClientError) {
        if let timer = request.timer { loop.cancel(timer) }
        // In a later turn, so that no machine is stepped inside its own effects.
        loop.schedule(at: loop.now) { request.finish(.failure(error)) }
    }

    /// Asks a broker that answers. One that is lost with the request is passed over, as are those
    /// that cannot be reached.
    private func sendToAny(_ request: PendingRequest) {
        let all = candidates
        let isDoubtful = { [avoided, probe] (address: BrokerAddress) in
            address == avoided || probe?.fenced.contains(address) == true
        }
        let ordered = all.filter { !isDoubtful($0) } + all.filter(isDoubtful)
        let search = BrokerSearch(ordered, loop: loop) { [unowned self] in link(to: $0) }
        send(request, by: search)
    }

    private func send(_ request: PendingRequest, by search: BrokerSearch) {
        search.next { [unowned self] result in
            guard !request.isDone else { return }
            switch result {
            case .failure(let error): conclude(request, .failure(error))
            case .success(let link):
                let attempt = request.attempt { [unowned self] result in
                    if case .failure(.unreachable) = result, search.hasMore, !request.isDone {
                        return send(request, by: search)
                    }
                    conclude(request, result)
                }
                request.link = link
                link.send(attempt)
            }
        }
        if request.link == nil { request.link = search.lastTried }
    }

    private func conclude(
        _ request: PendingRequest, _ result: Result<ClientLink.Answer, ClientError>
    ) {
        if let timer = request.timer { loop.cancel(timer) }
        request.finish(result)
    }

    /// The addresses to try for any broker: connected ones, then the bootstrap servers and the
    /// brokers that this client has seen, then those that only other clients have discovered.
    private var candidates: [BrokerAddress] {
        let told = brokers.addresses.sorted { $0.key < $1.key }.map(\.value)
        let all = settings.bootstrap + told.filter { !settings.bootstrap.contains($0) }
        let isReady = { [links] address in links[address]?.isReady == true }
        // Not always the same one: it may be cut off from the others, and know nothing new.
        return all.filter(isReady).shuffled() + all.filter { !isReady($0) }.shuffled()
            + settings.discovered.addresses.filter { !all.contains($0) }.shuffled()
    }

    private func link(to address: BrokerAddress) -> ClientLink {
        if let link = links[address], !link.isClosed { return link }
        let link = ClientLink(address, loop: loop, settings: settings, tls: tls)
        links[address] = link
        link.onClosed = { [unowned self, unowned link] _ in
            if links[address] === link { links[address] = nil }
        }
        return link
    }

    func note(_ metadata: MetadataResponse) {
        locateAll(metadata.brokers.map { (NodeID($0.nodeId), $0.host, $0.port) })
    }

    private static func read(
        _ request: ClientRequest, _ answer: ClientLink.Answer
    ) -> Result<ClientResponse, ClientError> {
        var reader = ByteReader(answer.frame)
        do throws(CodecError) {
            try reader.skip(answer.bodyStart)
            return .success(
                try request.readAnswer(from: &reader, version: answer.version)
                    .detached(from: answer.frame))
        } catch { return .failure(.malformed("\(request.api.name): \(error)")) }
    }

    package func close() { for link in links.values { link.close("the client is closed") } }
}

/// What the routers of one client know about the brokers.
private final class KnownBrokers {
    var addresses: [NodeID: BrokerAddress] = [:]
    var throttle: BrokerThrottle?
}
