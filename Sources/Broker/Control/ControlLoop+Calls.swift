internal import BrokerProtocol
internal import Metadata
internal import MillraceBase
internal import MillraceProtocol
internal import Raft
internal import Settings
internal import Storage

/// What this node asks of the active controller, for itself and for its clients, wherever that is.
struct ControllerCalls {
    /// For whom or what it is asked.
    enum Purpose {
        /// - Parameter answered: of a change of settings, what this broker has answered itself.
        case client(ReplyToken, answered: [AnsweredResource])
        case producerIDs(shard: Int)
        case missingTopics
        /// Of a shard's partitions.
        case isr
        case registration
        case heartbeat
        case controllerRegistration
        /// Where this voter is reached.
        case voterEntry

        /// Whether it is asked again until it was answered, or its time is over.
        var isRepeated: Bool {
            switch self {
            case .client, .producerIDs, .missingTopics, .controllerRegistration, .voterEntry: true
            // Whoever wants these asks again by itself.
            case .isr, .registration, .heartbeat: false
            }
        }

        var channel: PeerChannel {
            switch self {
            case .registration, .heartbeat: .life
            default: .requests
            }
        }
    }

    /// A resource whose change of settings this broker answers itself.
    struct AnsweredResource {
        var type: Int8
        var name: String
        var outcome: ConfigChangePreparation.Outcome
    }

    /// One of them.
    struct Call {
        var purpose: Purpose
        var message: any Message
        var api: ApiKey
        var version: Int16
        /// After it the asker is told that there is no controller.
        var deadline: Instant
    }

    /// An answer that waits for this node's metadata: whoever is answered finds the change here.
    struct EarlyAnswer {
        var call: Call
        var message: any Message
        /// Of the metadata log that it speaks of.
        var end: Offset
    }

    /// Asked of the controller in this process.
    var local: [UInt64: Call] = [:]
    /// Asked of another node.
    var remote: [PeerTicket: Call] = [:]
    /// To be asked once a controller is known, or again after a moment.
    var waiting = Deque<Call>()
    var askAt = Instant.distantFuture
    /// Answered by the controller, from metadata that this node does not have yet.
    var early: [EarlyAnswer] = []
    /// Why this broker was not taken in when it last asked: said once.
    var refusal = ErrorCode.none
    /// Since when another process of this node has stood in its way.
    var duplicateSince: Instant?

    /// More are refused.
    static let countMax = 10_000
    /// A controller that is none any more, or not yet, is asked again after this.
    static let retryDelay = Duration.milliseconds(20)

    var count: Int { local.count + remote.count + waiting.count + early.count }
    var deadline: Instant {
        early.reduce(waiting.isEmpty ? .distantFuture : askAt) { min($0, $1.call.deadline) }
    }
}

// What this node asks of the active controller.
extension ControlLoop {
    /// What shards say.
    func received(_ message: ControlMessage) {
        switch message {
        case .request(let request, let token, _): ask(request, for: token)
        case .createTopics(let names): createMissing(names)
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
            if !identity.settings.isSole, let cause = store.directory.offlineCause {
                fail(cause.description)
            }
        }
    }

    private func ask(_ request: any Message, for token: ReplyToken) {
        let (rest, answered) = prepare(request)
        let call = ControllerCalls.Call(
            purpose: .client(token, answered: answered), message: rest, api: token.api,
            version: token.version, deadline: now.instant + identity.settings.requestTimeout)
        // Where nothing is left to be decided, nobody need be asked.
        guard answered.isEmpty || !ControllerAPI.isEmpty(rest) else {
            return finish(call, refusing: .none)
        }
        guard !ControllerAPI.isLate(rest) else { return finish(call, refusing: .requestTimedOut) }
        start(call)
    }

    /// Takes out of a change of settings what this broker answers itself.
    private func prepare(
        _ request: any Message
    ) -> (rest: any Message, answered: [ControllerCalls.AnsweredResource]) {
        switch request {
        case var request as AlterConfigsRequest:
            let outcomes = preparation.outcomes(of: request)
            let answered = zip(request.resources, outcomes).compactMap { resource, outcome in
                outcome.map {
                    ControllerCalls.AnsweredResource(
                        type: resource.resourceType, name: resource.resourceName, outcome: $0)
                }
            }
            request.resources = zip(request.resources, outcomes).filter { $1 == nil }.map(\.0)
            return (request, answered)
        case var request as IncrementalAlterConfigsRequest:
            let outcomes = preparation.outcomes(of: request)
            let answered = zip(request.resources, outcomes).compactMap { resource, outcome in
                outcome.map {
                    ControllerCalls.AnsweredResource(
                        type: resource.resourceType, name: resource.resourceName, outcome: $0)
                }
            }
            request.resources = zip(request.resources, outcomes).filter { $1 == nil }.map(\.0)
            return (request, answered)
        default: return (request, [])
        }
    }

    private var preparation: ConfigChangePreparation {
        let nodeID = identity.settings.nodeID
        let view = MetadataView(
            image: controller?.staged ?? replay.image, clusterID: identity.clusterID,
            nodeID: nodeID, fixed: identity.settings.config)
        let certificates = CertificateCheck(
            view: view.config, listeners: identity.settings.listeners, problem: problemOfTLS)
        return ConfigChangePreparation(nodeID: nodeID, sink: log.sink, certificates: certificates)
    }

    /// How many missing topics are made at once; who asked for more asks again.
    private static let missingMax = 1_000

    private func createMissing(_ names: [String]) {
        let known = controller?.staged ?? replay.image
        let missing = Array(names.filter { known.topicIDs[$0] == nil }.prefix(Self.missingMax))
        guard !missing.isEmpty else { return }
        ask(.missingTopics, identity.controllerSettings.request(forMissing: missing))
    }

    /// Asks something that is this node's own affair.
    func ask(_ purpose: ControllerCalls.Purpose, _ message: some Message) {
        guard let api = ApiKey(rawValue: type(of: message).schema.key) else { return }
        let patience = purpose.isRepeated ? identity.settings.requestTimeout : .seconds(2)
        start(
            ControllerCalls.Call(
                purpose: purpose, message: message, api: api,
                version: type(of: message).schema.versions.upperBound,
                deadline: now.instant + patience))
    }

    private func start(_ call: ControllerCalls.Call) {
        guard failure == nil || call.purpose.isHeartbeat else {
            return finish(call, refusing: .kafkaStorageError)
        }
        guard calls.count < ControllerCalls.countMax else {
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
            decide(call.message, version: call.version, for: .own(number), connection: nil)
            return true
        }
        guard quorum.leader != .none, quorum.leader != identity.settings.nodeID,
            let address = address(of: quorum.leader)
        else { return false }
        let ticket = PeerTicket(newNumber())
        let timeout = max(.milliseconds(100), call.deadline - now.instant)
        let made: PeerCall?
        if call.purpose.isClient {
            made = envelope(call, ticket, address, timeout)
        } else {
            made = PeerCall(
                ticket, to: address, call.purpose.channel, call.message, api: call.api,
                version: call.version, from: identity.settings.nodeID, timeout: timeout)
        }
        guard let made else {
            finish(call, refusing: .unsupportedVersion)
            return true
        }
        calls.remote[ticket] = call
        effects.append(.call(made))
        return true
    }

    /// A client's request goes to the controller as it came (KIP-590).
    private func envelope(
        _ call: ControllerCalls.Call, _ ticket: PeerTicket, _ address: PeerAddress,
        _ timeout: Duration
    ) -> PeerCall? {
        var writer = ByteWriter(capacity: 256)
        do throws(CodecError) {
            try writer.writeRequest(
                call.message, api: call.api, version: call.version, correlationID: 0, clientID: nil)
        } catch {
            return nil
        }
        var request = EnvelopeRequest()
        request.requestData = Array(writer.array().dropFirst(4))
        return PeerCall(
            ticket, to: address, call.purpose.channel, request, api: .envelope, version: 0,
            from: identity.settings.nodeID, timeout: timeout)
    }

    // MARK: Answers

    /// The controller in this process has answered.
    func answered(own number: UInt64, _ answer: any Message) {
        guard let call = calls.local.removeValue(forKey: number) else { return }
        finish(call, answer)
    }

    /// - Returns: whether the ticket was one of these.
    func answeredCall(_ ticket: PeerTicket, _ frame: UnsafeRawBufferPointer) -> Bool {
        guard let call = calls.remote.removeValue(forKey: ticket) else { return false }
        do throws(CodecError) {
            guard let (answer, end) = try read(frame, of: call) else {
                put(back: call)
                return true
            }
            let code = ErrorCode(rawValue: ControllerAPI.errorCode(of: answer))
            if code == .notController, call.purpose.isRepeated {
                put(back: call)
            } else if end > replay.end {
                calls.early.append(
                    ControllerCalls.EarlyAnswer(call: call, message: answer, end: end))
            } else {
                finish(call, answer)
            }
        } catch {
            log.warn(
                "cannot decode a response from the controller", code: "controller.answer",
                ["api": .text(call.api.name), "cause": .text("\(error)")])
            finish(call, refusing: .unknownServerError)
        }
        return true
    }

    /// Passes on the answers whose changes this node's metadata has by now.
    func answerEarly() {
        guard !calls.early.isEmpty else { return }
        let early = calls.early
        calls.early = early.filter { $0.end > replay.end && $0.call.deadline > now.instant }
        // What was decided is true, whether or not this node hears of it in time.
        for answer in early where answer.end <= replay.end || answer.call.deadline <= now.instant {
            finish(answer.call, answer.message)
        }
    }

    /// - Returns: the answer, and the end of the metadata log that it speaks of; nil if it came
    ///   from a node that is no controller.
    private func read(
        _ frame: UnsafeRawBufferPointer, of call: ControllerCalls.Call
    ) throws(CodecError) -> (any Message, Offset)? {
        guard call.purpose.isClient else {
            var reader = ByteReader(frame)
            _ = try ResponseHeader(
                from: &reader,
                version: ResponseHeader.headerVersion(api: call.api, version: call.version))
            let answer = try ControllerAPI.response(
                call.api, version: call.version, from: &reader)
            return answer.map { ($0, .zero) }
        }
        let envelope = try PeerCall.read(
            EnvelopeResponse.self, from: frame, api: .envelope, version: 0)
        guard envelope.errorCode == 0, let data = envelope.responseData else { return nil }
        let result = data.withUnsafeBytes { bytes -> Result<(any Message)?, CodecError> in
            do throws(CodecError) {
                var reader = ByteReader(bytes)
                _ = try ResponseHeader(
                    from: &reader,
                    version: ResponseHeader.headerVersion(api: call.api, version: call.version))
                return .success(
                    try ControllerAPI.response(call.api, version: call.version, from: &reader))
            } catch {
                return .failure(error)
            }
        }
        guard let answer = try result.get() else { return nil }
        return (answer, Offset(envelope.metadataEnd))
    }

    func lostCall(_ ticket: PeerTicket) -> Bool {
        guard let call = calls.remote.removeValue(forKey: ticket) else { return false }
        put(back: call)
        return true
    }

    /// There is no controller, or none any more: it is asked again soon.
    func put(back call: ControllerCalls.Call) {
        guard call.purpose.isRepeated else { return finish(call, refusing: .notController) }
        calls.waiting.append(call)
        calls.askAt = min(calls.askAt, now.instant + ControllerCalls.retryDelay)
    }

    func askAgain() {
        guard !calls.waiting.isEmpty, calls.askAt <= now.instant else { return }
        calls.askAt = .distantFuture
        let waiting = calls.waiting
        calls.waiting = Deque()
        for call in waiting {
            if call.deadline <= now.instant {
                finish(call, refusing: .notController)
            } else if !dispatch(call) {
                put(back: call)
            }
        }
    }

    /// The log cannot be written: nobody waits any more.
    func failCalls() {
        let lost = calls.local.sorted { $0.key < $1.key }.map(\.value) + Array(calls.waiting)
        (calls.local, calls.waiting) = ([:], Deque())
        for call in lost { finish(call, refusing: .kafkaStorageError) }
    }

    private func finish(_ call: ControllerCalls.Call, refusing code: ErrorCode) {
        finish(call, ControllerAPI.refusal(of: call.message, code))
    }

    private func finish(_ call: ControllerCalls.Call, _ answer: any Message) {
        switch call.purpose {
        case .client(let token, let answered):
            let answer = answered.isEmpty ? answer : Self.merged(answer, answered)
            var reply = Reply(answer, to: token)
            reply.errorCode = ControllerAPI.errorCode(of: answer)
            effects.append(.post(shard: token.shard, .reply(token, reply)))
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
            noteRefusal(answer.errorCode)
            stepLife(.registered(epoch: answer.errorCode == 0 ? answer.brokerEpoch : nil))
        case .heartbeat:
            guard let answer = answer as? BrokerHeartbeatResponse else { return }
            switch ErrorCode(rawValue: answer.errorCode) {
            case .none:
                stepLife(
                    .heartbeat(
                        isFenced: answer.isFenced, shouldShutDown: answer.shouldShutDown))
            case .staleBrokerEpoch, .brokerIdNotRegistered: stepLife(.isStale)
            default: break
            }
        // The metadata log tells what came of these.
        case .controllerRegistration:
            if ControllerAPI.errorCode(of: answer) == 0 { controllerIncarnation = nil }
        case .isr, .missingTopics: break
        case .voterEntry:
            // Another change is under way, or not everybody has heard of this term yet.
            let code = ErrorCode(rawValue: ControllerAPI.errorCode(of: answer))
            if code == .requestTimedOut, call.deadline > now.instant { put(back: call) }
        }
    }

    func noteDuplicate() {
        log.warn(
            "another live broker is registered with this node.id; retrying until its session "
                + "expires; if both brokers should run, give each a unique node.id",
            code: "broker.duplicate", about: "")
    }

    /// Says why this broker is not taken in; silence is no reason.
    private func noteRefusal(_ errorCode: Int16) {
        let code = ErrorCode(rawValue: errorCode)
        // It is asked many times a second until something changes.
        guard code != calls.refusal else { return }
        if code == .duplicateBrokerRegistration {
            // Its own last process may count as alive for a moment.
            let since = calls.duplicateSince ?? now.instant
            calls.duplicateSince = since
            guard now.instant - since >= .seconds(1) else { return }
        }
        calls.duplicateSince = nil
        if code != .notController { calls.refusal = code }
        switch code {
        case .none, .notController: break
        case .duplicateBrokerRegistration: noteDuplicate()
        case .unsupportedVersion:
            log.error(
                "the cluster uses feature levels that this version of Millrace does not support: "
                    + "install the version that the other nodes run", code: "broker.refused",
                about: "")
        case .inconsistentClusterId:
            log.error(
                "cluster id mismatch: this node's data belongs to a different cluster than the "
                    + "controller; correct the controller.quorum.* settings, or start with an "
                    + "empty data directory", code: "broker.refused",
                about: "", ["cluster_id": .text(identity.clusterID)])
        default:
            log.error(
                "the controller rejected this broker's registration", code: "broker.refused",
                about: "",
                ["error": .text("\(code)")])
        }
    }

    /// The answer to a change of settings, with what this broker has answered of it.
    private static func merged(
        _ answer: any Message, _ answered: [ControllerCalls.AnsweredResource]
    ) -> any Message {
        switch answer {
        case var answer as AlterConfigsResponse:
            answer.responses += answered.map { resource in
                var result = AlterConfigsResponse.Response()
                result.errorCode = resource.outcome.code.rawValue
                result.errorMessage = resource.outcome.text
                (result.resourceType, result.resourceName) = (resource.type, resource.name)
                return result
            }
            return answer
        case var answer as IncrementalAlterConfigsResponse:
            answer.responses += answered.map { resource in
                var result = IncrementalAlterConfigsResponse.Response()
                result.errorCode = resource.outcome.code.rawValue
                result.errorMessage = resource.outcome.text
                (result.resourceType, result.resourceName) = (resource.type, resource.name)
                return result
            }
            return answer
        default: return answer
        }
    }
}

extension ControllerCalls.Purpose {
    var isHeartbeat: Bool {
        if case .heartbeat = self { true } else { false }
    }

    var isVoterEntry: Bool {
        if case .voterEntry = self { true } else { false }
    }

    var isClient: Bool {
        switch self {
        case .client, .missingTopics: true
        default: false
        }
    }
}
