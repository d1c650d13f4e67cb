internal import BrokerProtocol
internal import Metadata
internal import MillraceAuth
internal import MillraceBase
internal import MillraceProtocol
internal import Raft
internal import Settings
internal import Storage

// What this node asks of the active controller.
extension ControlLoop {
    /// What shards say.
    func received(_ message: ControlMessage) {
        switch message {
        case .request(let message, let token, let connection, let clientID):
            let caller = security.authorizer.preferringNameInUse(connection.caller)
            let request = ControllerRequest(
                message, version: token.version, by: caller, clientID: clientID)
            forward(request, for: token)
        case .createTopics(let names, let caller):
            createMissing(names, as: security.authorizer.preferringNameInUse(caller))
        case .allocateProducerIDs(let shard):
            var request = AllocateProducerIdsRequest()
            (request.brokerId, request.brokerEpoch) = (
                identity.settings.nodeID.rawValue, brokerEpoch
            )
            ask(.producerIDs(shard: shard), request)
        case .alterPartition(var request):
            (request.brokerId, request.brokerEpoch) = (
                identity.settings.nodeID.rawValue, brokerEpoch
            )
            ask(.isr, request)
        case .metadataApplied(let shard, let end): applied(by: shard, through: end)
        // The directory holds the metadata log too.
        case .directoryFailed:
            if !isAlone, let cause = store.directory.offlineCause {
                fail(cause.description)
            }
        }
    }

    /// The controller authorizes a client's request too, but one of version 0.1.0 does not, and
    /// this broker answers some resources itself.
    private func forward(_ request: ControllerRequest, for token: ReplyToken) {
        let outcome = security.authorize(request, image: newestImage).then { allowed in
            guard let prepare = request.descriptor.prepare else { return .forward(allowed) }
            let prepared = prepare(allowed, preparation)
            switch prepared {
            case .answer(let response): security.auditChanges(of: request, response)
            case .forward(_, let merge):
                security.auditChanges(of: request, merge(request.descriptor.emptyResponse))
            }
            return prepared
        }
        switch outcome {
        case .answer(let response): respond(to: token, request, with: response)
        case .forward(let rest, let merge):
            var call = ControllerCalls.Call(
                purpose: .client(token, merge: merge), request: request,
                deadline: now.instant + identity.settings.requestTimeout)
            call.request.message = rest
            if request.descriptor.isLate(rest) { return finish(call, refusing: .requestTimedOut) }
            start(call)
        }
    }

    private func respond(
        to token: ReplyToken, _ request: ControllerRequest, with answer: any Message
    ) {
        var reply = Reply(answer, to: token)
        reply.errorCode = request.descriptor.errorCode(answer).rawValue
        effects.append(.post(shard: token.shard, .reply(token, reply)))
    }

    private var preparation: ConfigChangePreparation {
        let nodeID = identity.settings.nodeID
        let view = MetadataView(
            image: newestImage, clusterID: identity.clusterID,
            nodeID: nodeID, fixed: identity.settings.config)
        let certificates = CertificateCheck(
            view: view.config, listeners: identity.settings.listeners, problem: problemOfTLS)
        return ConfigChangePreparation(
            nodeID: nodeID, sink: log.sink, certificates: certificates,
            imageUnderKafka: hasKafkaController ? replay.image : nil)
    }

    /// Whether this Millrace node follows an active controller that runs Kafka.
    private var hasKafkaController: Bool {
        identity.settings.imitatedRelease == nil && controller == nil
            && replay.image.isKafkaController(quorum.leader)
    }

    /// Whether a Kafka controller still has a session of the last process on this data directory.
    private var awaitsFormerSession: Bool {
        hasKafkaController
            && replay.image.brokers[identity.settings.nodeID]?.directories == identity.directoryIDs
    }

    /// How many missing topics are made at once; who asked for more asks again.
    private static let missingMax = 1_000

    private func createMissing(_ names: [String], as caller: Caller) {
        let known = newestImage
        let missing = Array(names.filter { known.topicIDs[$0] == nil }.prefix(Self.missingMax))
        guard !missing.isEmpty else { return }
        let request = ControllerRequest(
            identity.controllerSettings.applyingReplicationDefaults(of: known)
                .request(forMissing: missing),
            version: TopicAPIs.createTopics.versions.upperBound, by: caller)
        guard case .forward(let allowed, _) = security.authorize(request, image: known) else {
            return
        }
        ask(.missingTopics, allowed, as: caller)
    }

    /// Logs the topics that were not created, and passes the failures to the shards.
    private func reportFailures(in response: CreateTopicsResponse) {
        let image = newestImage
        let failures = Array(
            response.topics.lazy.compactMap { [now] in CreationFailure($0, image, at: now.instant) }
                .prefix(CreationFailures.countMax))
        for failure in failures {
            log.warn(
                "cannot create topic \(failure.topic): \(failure.cause)", code: "topic.creation",
                about: failure.topic, ["remedy": .text(failure.remedy)])
        }
        let faults = failures.filter(\.isClusterFault)
        guard !faults.isEmpty else { return }
        postToShards(.creationFailed(faults))
    }

    /// Sends a request that this node has built.
    func ask(
        _ purpose: ControllerCalls.Purpose, _ message: any Message, as caller: Caller = .node
    ) {
        let timeout = purpose.isRepeated ? identity.settings.requestTimeout : .seconds(2)
        let request = ControllerRequest(
            message, version: type(of: message).schema.versions.upperBound, by: caller)
        let deadline = now.instant + timeout
        start(ControllerCalls.Call(purpose: purpose, request: request, deadline: deadline))
    }

    private func start(_ call: ControllerCalls.Call) {
        guard failure == nil || call.purpose.isHeartbeat else {
            return finish(call, refusing: .kafkaStorageError)
        }
        guard !calls.isFull else {
            return finish(call, refusing: .notController)
        }
        guard !dispatch(call) else { return }
        put(back: call)
    }

    /// - Returns: whether there is a controller to ask.
    private func dispatch(_ call: ControllerCalls.Call) -> Bool {
        if controller != nil {
            let number = newNumber()
            calls.local[number] = call
            decide(call.request, for: .own(number), connection: nil)
            return true
        }
        guard quorum.leader != .none, quorum.leader != identity.settings.nodeID,
            let address = address(of: quorum.leader)
        else { return false }
        let ticket = PeerTicket(newNumber())
        let timeout = max(.milliseconds(100), call.deadline - now.instant)
        let made: PeerCall?
        if call.isForwarded {
            made = PeerCall(
                ticket, to: address, call.purpose.channel, forwarding: call.request,
                from: identity.settings.nodeID, timeout: timeout)
        } else {
            made = PeerCall(
                ticket, to: address, call.purpose.channel, call.request.message,
                api: call.request.api, version: call.request.version, oldest: call.oldestVersion,
                from: identity.settings.nodeID, timeout: timeout)
        }
        guard let made else {
            finish(call, refusing: .unsupportedVersion)
            return true
        }
        calls.remote[ticket] = call
        calls.remote[ticket]?.destination = quorum.leader
        effects.append(.call(made))
        return true
    }

    // MARK: Answers

    /// The controller in this process has answered.
    func answered(own number: UInt64, _ answer: any Message) {
        guard let call = calls.local.removeValue(forKey: number) else { return }
        finish(call, answer)
    }

    /// - Returns: whether the ticket was one of these.
    func answeredCall(
        _ ticket: PeerTicket, _ frame: UnsafeRawBufferPointer, version: Int16
    ) -> Bool {
        guard let call = calls.remote.removeValue(forKey: ticket) else { return false }
        do throws(CodecError) {
            let (answer, end) = try read(frame, of: call, version: version)
            guard let answer else {
                put(back: call)
                return true
            }
            let code = call.request.descriptor.errorCode(answer)
            if code == .notController, call.purpose.isRepeated {
                put(back: call)
            } else if end > replay.end {
                calls.hold(ControllerCalls.HeldResponse(call: call, message: answer, end: end))
            } else {
                finish(call, answer)
            }
        } catch {
            log.warn(
                "cannot decode a response from the controller", code: "controller.answer",
                ["api": .text(call.request.api.name), "cause": .text("\(error)")])
            finish(call, refusing: .unknownServerError)
        }
        return true
    }

    /// Passes on the answers whose changes this node's metadata has by now.
    func answerEarly() {
        for held in calls.release(replayed: replay.end, at: now.instant) {
            finish(held.call, held.message)
        }
    }

    /// - Returns: the response, or nil if the node is not the active controller; and the end of
    ///   the metadata log that the response reflects.
    private func read(
        _ frame: UnsafeRawBufferPointer, of call: ControllerCalls.Call, version: Int16
    ) throws(CodecError) -> ((any Message)?, Offset) {
        guard call.isForwarded else {
            var reader = ByteReader(frame)
            return (try call.request.response(from: &reader, version: version), .zero)
        }
        let envelope = try PeerCall.read(
            EnvelopeResponse.self, from: frame, api: .envelope, version: 0)
        let code = ErrorCode(rawValue: envelope.errorCode)
        guard code == .none || code == .notController else {
            // The failure is between the nodes: the client must not take it for its own.
            log.warn(
                "the controller rejected a forwarded request: check that it runs the same "
                    + "version and accepts this node's principal", code: "controller.answer",
                ["api": .text(call.request.api.name), "cause": .text("\(code)")])
            return (call.request.refusal(.unknownServerError), .zero)
        }
        let response = try envelope.open(for: call.request, version: version)
        return (response, Offset(envelope.metadataEnd))
    }

    func lostCall(_ ticket: PeerTicket) -> Bool {
        guard let call = calls.remote.removeValue(forKey: ticket) else { return false }
        put(back: call)
        return true
    }

    /// There is no controller, or none any more: it is asked again soon.
    func put(back call: ControllerCalls.Call) {
        guard call.purpose.isRepeated else { return finish(call, refusing: .notController) }
        calls.retry(call, after: now.instant)
    }

    func askAgain() {
        for call in calls.takeDue(at: now.instant) {
            if call.deadline <= now.instant {
                finish(call, refusing: .notController)
            } else if !dispatch(call) {
                put(back: call)
            }
        }
    }

    /// The log cannot be written: nobody waits any more.
    func failCalls() {
        for call in calls.takeUnsent() { finish(call, refusing: .kafkaStorageError) }
    }

    private func finish(_ call: ControllerCalls.Call, refusing code: ErrorCode) {
        finish(call, call.request.refusal(code))
    }

    private func finish(_ call: ControllerCalls.Call, _ answer: any Message) {
        let code = call.request.descriptor.errorCode(answer)
        switch call.purpose {
        case .client(let token, let merge): respond(to: token, call.request, with: merge(answer))
        case .producerIDs(let shard):
            var block: Range<Int64> = 0..<0
            if let answer = answer as? AllocateProducerIdsResponse, answer.errorCode == 0,
                answer.producerIdStart >= 0, answer.producerIdLen > 0
            {
                let (end, overflow) = answer.producerIdStart.addingReportingOverflow(
                    Int64(answer.producerIdLen))
                if !overflow { block = answer.producerIdStart..<end }
            }
            effects.append(.post(shard: shard, .producerIDs(block)))
        case .registration:
            guard let answer = answer as? BrokerRegistrationResponse else { return }
            refusals.note(code, awaitsFormerSession: awaitsFormerSession, at: now.instant)
            stepLife(.registered(epoch: answer.errorCode == 0 ? answer.brokerEpoch : nil))
        case .heartbeat:
            guard let answer = answer as? BrokerHeartbeatResponse else { return }
            switch code {
            case .none:
                stepLife(.sessionTimeout(ms: answer.sessionTimeoutMs))
                stepLife(
                    .heartbeat(
                        isFenced: answer.isFenced, shouldShutDown: answer.shouldShutDown))
            case .staleBrokerEpoch, .brokerIdNotRegistered: stepLife(.isStale)
            default: break
            }
        case .controllerRegistration:
            if code == .none { controllerIncarnation = nil }
        case .isr:
            // A Millrace controller reports every outcome through the metadata log.
            guard replay.image.isKafkaController(quorum.leader) else { return }
            let declined = DeclinedISR.all(in: answer, to: call.request.message)
            guard !declined.isEmpty else { return }
            postToShards(.isrDeclined(declined))
        case .missingTopics:
            if let response = answer as? CreateTopicsResponse { reportFailures(in: response) }
        case .voterEntry:
            // Another change is under way, or not everybody has heard of this term yet.
            if code == .requestTimedOut, call.deadline > now.instant { put(back: call) }
        }
    }
}
