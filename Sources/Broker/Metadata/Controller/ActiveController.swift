internal import BrokerProtocol
internal import MillraceAuth
package import MillraceBase
internal import MillraceProtocol

/// The controller for one term of leadership: it decides, replays what it decided into the staged
/// image at once, and answers when that is committed. With the term it is dropped, and
/// `waitingTickets` are answered by who drops it.
///
/// A pure machine. It knows who is alive; what is decided about them is `Controller`'s.
package struct ActiveController: Sendable {
    /// How many records one batch of the log has at most, as in Kafka.
    package static let batchMax = 10_000
    /// How many bytes a client may add at once.
    static let batchBytesMax = 4 << 20
    /// Answers that may wait at one time; more requests of clients are refused. Nodes may use as
    /// much again, so that clients do not keep them from being heard.
    package static let waitingMax = 10_000

    private struct Request: Sendable {
        var request: ControlRequest
        var ticket: ControllerTicket
        var connection: UInt64?
    }

    /// An election that an operator asked for, and that waits for logs to be compared.
    private struct Election: Sendable {
        var request: Request
        var logEnds: [TopicPartition: [NodeID: LogEnd]] = [:]
    }

    private struct Answer: Sendable {
        /// The log's end that it speaks of.
        var end: Offset
        var ticket: ControllerTicket
        var reply: ControlReply
    }

    var controller: Controller
    private let bootstrap: [MetadataRecord]
    /// All that was decided, committed or not.
    package private(set) var staged: ClusterImage
    private var random: SeededGenerator
    /// Offset of the next record.
    var end: Offset
    private var committed: Offset
    /// Once this is committed, requests are taken; nil before the start.
    private var activationEnd: Offset?
    /// Whether requests are decided as they come.
    package private(set) var isReady = false
    /// Requests that came before the activation was committed.
    private var early = Deque<Request>()
    /// Connections that brought such requests and are closed.
    private var closedEarly: Set<UInt64> = []
    private var answers = Deque<Answer>()
    private var comparison = LogComparison()
    private var repair = ReplicaRepair()
    private var waitingElections: [Election] = []
    /// What is known of each broker's process.
    var lives = PersistentMap<NodeID, BrokerLiveness>()
    /// When leaders are looked over the next time.
    var reviewAt: Instant
    private var appendedAt: Instant
    private var tokenIndex: TokenIndex
    /// When expired delegation tokens are removed next.
    private var tokenSweepAt: Instant
    /// The voters of the controller quorum. Nil counts every registered controller as one.
    package var voters: [NodeID]?
    /// Who led the quorum before, and when this node last heard it.
    let predecessor: (node: NodeID, heardAt: Instant)?
    /// Partitions whose new leader may have lacked something that was committed.
    package private(set) var uncleanElections = 0
    /// Partitions that were given another leader, these included.
    package private(set) var elections = 0

    /// - Parameters:
    ///   - bootstrap: what `bootstrap.checkpoint` holds.
    ///   - image: with all that the log holds, committed or not: `.committed` is to say how much.
    ///   - predecessor: who led the quorum before, if this node followed it, and when it was heard.
    package init(
        settings: ControllerSettings, rules: any ConfigJudging, bootstrap: [MetadataRecord],
        image: ClusterImage, predecessor: (node: NodeID, heardAt: Instant)? = nil,
        random: SeededGenerator, at now: Moment
    ) {
        controller = Controller(settings: settings, rules: rules)
        (self.bootstrap, staged, self.random) = (bootstrap, image, random)
        (end, committed, self.predecessor) = (image.end, .none, predecessor)
        reviewAt = now.instant + settings.reviewDelay
        appendedAt = now.instant
        tokenIndex = TokenIndex(secretKey: settings.tokens.secretKey, image: image)
        tokenSweepAt = now.instant
    }

    package var settings: ControllerSettings { controller.settings }

    /// Updates `kraft.version`, which the quorum can raise during a term.
    package mutating func setQuorumLevel(_ level: Int16) { controller.settings.quorumLevel = level }

    /// Requests that have no answer yet, in the order in which they came.
    package var waitingTickets: [ControllerTicket] {
        answers.map(\.ticket) + waitingElections.map(\.request.ticket) + early.map(\.ticket)
    }

    /// When `.tick` is due.
    package var deadline: Instant {
        guard isReady else { return .distantFuture }
        var first = min(reviewAt, comparison.deadline, repairDeadline)
        for (id, life) in lives where staged.brokers[id]?.isFenced == false {
            first = min(first, life.heardAt + settings.sessionTimeout)
        }
        if !staged.tokens.isEmpty { first = min(first, tokenSweepAt) }
        if let idle = settings.idleInterval { first = min(first, appendedAt + idle) }
        return first
    }

    private var repairDeadline: Instant { repair.deadline(delay: controller.rules.repairDelay) }

    /// - Parameter logEnd: the offset that the next record gets.
    package mutating func step(
        _ event: ControllerEvent, logEnd: Offset, at now: Moment,
        into effects: inout [ControllerEffect]
    ) {
        end = logEnd
        switch event {
        case .started: start(at: now, into: &effects)
        case .request(let request, let ticket, let connection):
            take(
                Request(request: request, ticket: ticket, connection: connection), at: now,
                into: &effects)
        case .connectionClosed(let connection):
            if early.contains(where: { $0.connection == connection }) {
                closedEarly.insert(connection)
            }
            closed(connection, into: &effects)
        case .dialed(let node, let epoch, let isRefused):
            dialed(node, epoch: epoch, isRefused: isRefused, at: now, into: &effects)
        case .logEnds(let node, let round, let ends):
            comparison.note(ends, of: node, round: round)
        case .committed(let offset):
            committed = max(committed, offset)
            becomeReady(at: now, into: &effects)
        case .stalled(let time): extendSessions(by: time, at: now.instant)
        case .rulesChanged(let rules): controller.rules = rules
        case .tick: tick(at: now, into: &effects)
        }
        if isReady, comparison.deadline != .distantFuture { compareLogs(at: now, into: &effects) }
        if isReady { repair.observe(staged, at: now.instant) }
        while let first = answers.first, first.end <= committed {
            _ = answers.popFirst()
            effects.append(.reply(first.ticket, first.reply))
        }
    }

    // MARK: The term's beginning

    private mutating func start(at now: Moment, into effects: inout [ControllerEffect]) {
        guard activationEnd == nil else { return }
        // The end of an open transaction, then the bootstrap records.
        for _ in 0..<2 {
            let records = controller.activationRecords(bootstrap: bootstrap, image: staged)
            append(records, at: now, into: &effects)
        }
        recordKafkaTakeover(at: now, into: &effects)
        var election = LeaderElection(controller: controller, image: staged)
        election.mend()
        append(
            Decision(election), at: now, into: &effects)
        activationEnd = end
        takeOver(at: now, into: &effects)
        becomeReady(at: now, into: &effects)
    }

    private mutating func becomeReady(at now: Moment, into effects: inout [ControllerEffect]) {
        guard !isReady, let activationEnd, committed >= activationEnd else { return }
        isReady = true
        beginSessions(at: now.instant)
        while let request = early.popFirst() { answer(request, at: now, into: &effects) }
        for connection in closedEarly.sorted() { closed(connection, into: &effects) }
        closedEarly = []
    }

    // MARK: Requests

    private mutating func take(
        _ request: Request, at now: Moment, into effects: inout [ControllerEffect]
    ) {
        let most = request.request.isOfNode ? 2 * Self.waitingMax : Self.waitingMax
        guard answers.count + early.count + waitingElections.count < most else {
            let reply = request.request.refused(with: .notController)
            return effects.append(.reply(request.ticket, reply))
        }
        if isReady {
            answer(request, at: now, into: &effects)
        } else {
            early.append(request)
        }
    }

    private mutating func answer(
        _ asked: Request, at now: Moment, into effects: inout [ControllerEffect]
    ) {
        var reply: ControlReply
        switch asked.request {
        case .registerBroker(let request):
            reply = register(request, asked.connection, at: now, into: &effects)
        case .heartbeat(let request):
            reply = heartbeat(request, asked.connection, at: now, into: &effects)
        default:
            let decision = decide(asked.request, at: now)
            if case .electLeaders = asked.request, !decision.contested.isEmpty {
                for partition in decision.contested { comparison.want(partition, at: now.instant) }
                return waitingElections.append(Election(request: asked))
            }
            reply = decision.reply
            if !asked.request.isOfNode, isTooLarge(decision) {
                reply = asked.request.refused(with: .policyViolation)
            } else {
                append(decision, isWhole: !asked.request.isOfNode, at: now, into: &effects)
                noteChange(asked.request, decision, at: now)
            }
        }
        switch asked.request {
        case .registerBroker, .registerController: recordKafkaTakeover(at: now, into: &effects)
        default: break
        }
        answers.append(Answer(end: end, ticket: asked.ticket, reply: reply))
    }

    private mutating func recordKafkaTakeover(
        at now: Moment, into effects: inout [ControllerEffect]
    ) {
        guard !settings.imitatesKafka else { return }
        append(Takeover.records(for: staged), at: now, into: &effects)
    }

    /// One batch has to reach the others within the quorum's time-outs.
    private func isTooLarge(_ decision: Decision) -> Bool {
        guard decision.records.count <= Self.batchMax else { return true }
        var bytes = 0
        for record in decision.records {
            do throws(MetadataError) {
                bytes += try record.bytes().count
            } catch {
                // A text that no record can hold: refused, before it would stop the node.
                return true
            }
            if bytes > Self.batchBytesMax { return true }
        }
        return false
    }

    /// Partitions may be given back, or led again, soon after what made it possible.
    private mutating func noteChange(
        _ request: ControlRequest, _ decision: Decision, at now: Moment
    ) {
        guard !decision.records.isEmpty else { return }
        switch request {
        case .alterPartition, .reassign, .alterConfigs, .incrementalAlterConfigs:
            reviewSoon(at: now)
        // A new partition can have a replica on a full broker.
        default: if !staged.fullBrokers.isEmpty { reviewSoon(at: now) }
        }
    }

    /// Asks the controller; nothing is changed yet.
    mutating func decide(
        _ request: ControlRequest, isShutdownKnown: Bool = true,
        logEnds: [TopicPartition: [NodeID: LogEnd]] = [:], at now: Moment
    ) -> Decision {
        var context = DecisionContext(image: staged, nextOffset: end, now: now)
        (context.logEnds, context.voters, context.tokenIndex) = (logEnds, voters, tokenIndex)
        context.isShutdownKnown = isShutdownKnown
        return controller.decide(request, in: context, using: &random)
    }

    // MARK: Logs that are compared

    /// Partitions get leaders once it is known whose log is the longest: at once where everybody is
    /// there, or need not be waited for.
    private mutating func want(_ contested: [TopicPartition], at now: Instant) {
        let election = LeaderElection(controller: controller, image: staged)
        for id in contested {
            guard let topic = staged.topics[id.topic], let partition = topic[partition: id.index]
            else { continue }
            let isDue =
                partition.replicas.allSatisfy(staged.isActive)
                || election.rules(of: topic).allowsUnclean
            comparison.want(id, at: isDue ? now : now + settings.returnTime)
        }
    }

    private mutating func compareLogs(at now: Moment, into effects: inout [ControllerEffect]) {
        if let ends = comparison.end(at: now.instant) {
            let waiting = waitingElections
            waitingElections = []
            for var election in waiting {
                election.logEnds.merge(ends) { $1 }
                answer(election, at: now, into: &effects)
            }
            var election = LeaderElection(controller: controller, image: staged, logEnds: ends)
            election.fill(ends.keys.sorted())
            append(Decision(election), at: now, into: &effects)
            // Where nobody could be taken it is tried again.
            reviewSoon(at: now)
        }
        let image = staged
        let questions = comparison.begin(at: now.instant) { id in
            image.topics[id.topic]?[partition: id.index]?.replicas.filter(image.isActive) ?? []
        }
        for (node, partitions) in questions.sorted(by: { $0.key < $1.key }) {
            effects.append(.askLogEnds(node, round: comparison.number, partitions))
        }
    }

    private mutating func answer(
        _ election: Election, at now: Moment, into effects: inout [ControllerEffect]
    ) {
        let decision = decide(election.request.request, logEnds: election.logEnds, at: now)
        // Others began to need it meanwhile, or one round was not enough.
        guard decision.contested.isEmpty else {
            for partition in decision.contested { comparison.want(partition, at: now.instant) }
            return waitingElections.append(election)
        }
        append(decision, isWhole: true, at: now, into: &effects)
        answers.append(Answer(end: end, ticket: election.request.ticket, reply: decision.reply))
    }

    // MARK: The log

    /// - Parameter isWhole: it takes effect at once, or not at all.
    mutating func append(
        _ decision: Decision, isWhole: Bool = false, at now: Moment,
        into effects: inout [ControllerEffect]
    ) {
        var decision = decision
        if !decision.unclean.isEmpty {
            for case (let index, .partitionChange(var change)) in decision.records.enumerated()
            where change.uncleanElectionMs == 0 {
                change.uncleanElectionMs = now.timestamp.rawValue
                decision.records[index] = .partitionChange(change)
            }
            uncleanElections += decision.unclean.count
            effects.append(.electedUncleanly(decision.unclean))
        }
        elections += decision.records.count { record in
            if case .partitionChange(let change) = record { change.leader >= 0 } else { false }
        }
        append(
            decision.records, batchMax: isWhole ? Self.batchMax : settings.batchMax, at: now,
            into: &effects)
        if !decision.contested.isEmpty { want(decision.contested, at: now.instant) }
    }

    /// Replays records into the staged image, and appends them in as few batches as there can be.
    private mutating func append(
        _ records: [MetadataRecord], batchMax: Int = Self.batchMax, at now: Moment,
        into effects: inout [ControllerEffect]
    ) {
        guard !records.isEmpty else { return }
        var ignored = ClusterDelta()
        do throws(MetadataError) {
            for record in records {
                try staged.apply(record, at: end, into: &ignored)
                if case .security(let change) = record { tokenIndex.apply(change) }
                end = end + 1
            }
        } catch {
            preconditionFailure("cannot replay the controller's own records: \(error)")
        }
        appendedAt = now.instant
        for start in stride(from: 0, to: records.count, by: batchMax) {
            let batch = records[start..<min(start + batchMax, records.count)]
            effects.append(.append(Array(batch)))
        }
    }

    private mutating func repairReplicas(at now: Moment, into effects: inout [ControllerEffect]) {
        // This tick may have fenced another broker.
        repair.observe(staged, at: now.instant)
        var election = LeaderElection(controller: controller, image: staged)
        let notices = repair.check(
            staged, delay: controller.rules.repairDelay, at: now.instant, &election)
        append(Decision(election), at: now, into: &effects)
        effects += notices.map(ControllerEffect.repair)
    }

    private mutating func tick(at now: Moment, into effects: inout [ControllerEffect]) {
        guard isReady else { return }
        fenceSilent(at: now, into: &effects)
        if now.instant >= reviewAt {
            reviewAt = now.instant + settings.reviewInterval
            relieveFullBrokers(at: now, into: &effects)
            append(controller.defaultMinimumRecords(in: staged), at: now, into: &effects)
            var election = LeaderElection(controller: controller, image: staged)
            election.fill(restoresPreferred: settings.restoresPreferred)
            append(
                Decision(election), at: now, into: &effects)
        }
        if now.instant >= repairDeadline { repairReplicas(at: now, into: &effects) }
        if now.instant >= tokenSweepAt {
            tokenSweepAt = now.instant + settings.tokens.expiryCheckInterval
            let expired = staged.tokens.values.filter { $0.hasExpired(at: now) }
            append(expired.map { .security(.removeToken(id: $0.id)) }, at: now, into: &effects)
        }
        if let idle = settings.idleInterval, now.instant >= appendedAt + idle {
            append([Controller.idleRecord], at: now, into: &effects)
        }
    }
}
