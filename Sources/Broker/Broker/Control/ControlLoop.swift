internal import BrokerProtocol
internal import Metadata
package import MillraceBase
internal import Raft
package import Settings
package import Storage

/// The metadata plane of a node. It wires four machines: `QuorumNode` keeps the metadata log with
/// those of other nodes; `MetadataReplay` makes the published image of it, for the shards;
/// `ActiveController` decides, on the node that leads the quorum, for one term; `BrokerLife`
/// registers this node as a broker with the active controller, wherever that is.
///
/// A change: decide → append → replay (staged) → sync, replicate → commit → replay (published) →
/// reply. Without threads: the runner tells events, and does what is asked, in order.
package final class ControlLoop {
    let identity: ControlIdentity
    let store: MetadataLogStore
    let log: Log
    let problemOfTLS: @Sendable (TLSSettings) -> String?
    var now: Moment
    var effects: [ControlEffect] = []
    var random: SeededGenerator
    private var lastNumber: UInt64 = 0
    /// Tells this process from others of this node, in what it asks the quorum.
    package let process: String

    var quorum: QuorumNode
    var voterAddresses: VoterAddresses
    private var ownEndpoints: OwnEndpoints
    var replay: MetadataReplay
    /// While this node leads the quorum.
    var controller: ActiveController?
    /// Nil on a node that is a controller only.
    private var life: BrokerLife?
    /// Settings of the cluster for the controller, as of the published image.
    var rules: ConfigRules

    /// This process as a controller; nil once the metadata has it.
    var controllerIncarnation: Uuid?
    /// Who waits for what: see the extensions.
    var questions = QuorumQuestions()
    var askers = ControllerAskers()
    var calls = ControllerCalls()
    var peers = PeerConnections()
    var security: ControlSecurity
    var refusals: NodeRefusals
    private var missingQuorum = MissingQuorumNotice()

    /// The controller that is asked, and its epoch.
    private var knownController = NodeID.none
    private var knownEpoch = LeaderEpoch.none
    /// The first metadata in which this broker serves.
    private var unfencedAt: Offset?
    /// Until when all that was committed seemed to be known, at the last look.
    private var lastKnown: Instant?
    private(set) var isServing = false
    private var isStopping = false
    private var hasSaidGoodbye = false
    /// Why the metadata log cannot be written: nothing more can be changed before a restart.
    var failure: String?
    /// The problem and its remedy, if the local metadata is not a prefix of the controller's.
    package internal(set) var contradiction: String?

    /// - Parameters:
    ///   - found: what the store holds.
    ///   - problemOfTLS: why certificates that are to be set cannot be used; nil if they can.
    package init(
        _ identity: ControlIdentity, store: MetadataLogStore, found: MetadataLogStore.Found,
        random: SeededGenerator, log: Log, now: Moment,
        problemOfTLS: @escaping @Sendable (TLSSettings) -> String?
    ) {
        (self.identity, self.store, self.log, self.now) = (identity, store, log, now)
        (self.random, self.problemOfTLS) = (random, problemOfTLS)
        security = ControlSecurity(policy: identity.settings.security.authorization, log: log)
        refusals = NodeRefusals(
            clusterID: identity.clusterID,
            sessionTimeout: identity.settings.quorum.sessionTimeout, log: log)
        var ownRandom = random
        process = "-\(String(ownRandom.next(), radix: 36))"
        quorum = QuorumNode(
            config: identity.quorum, recovery: found.recovery,
            random: SeededGenerator(seed: self.random.next()),
            at: now)
        voterAddresses = found.voterAddresses
        let guessed = identity.settings.listeners.filter { $0.advertisedHost == nil }
        ownEndpoints = OwnEndpoints(identity.quorum.me, guessed: Set(guessed.map(\.name)))
        replay = MetadataReplay(identity, image: found.image)
        rules = ConfigRules(view: BrokerConfigView(fixed: identity.settings.config))
        if !identity.controllerListeners.isEmpty {
            controllerIncarnation = .random(using: &self.random)
        }
        guard identity.settings.roles.contains(.broker) else { return }
        var effects: [BrokerLife.Effect] = []
        life = BrokerLife(
            bootID: identity.bootID, mark: found.mark,
            cleanEpoch: store.directory.wasStoppedCleanly
                ? store.directory.previousBrokerEpoch : nil,
            hasLostRecords: store.directory.hasLostRecords,
            hasLostTopics: !store.directory.loss.topics.isEmpty,
            hasJournal: store.directory.replayedJournal == .intact,
            heartbeatInterval: identity.settings.quorum.heartbeatInterval,
            opensEarly: identity.brokenRules.node == .openEarly,
            random: SeededGenerator(seed: self.random.next()), into: &effects)
        perform(effects)
    }

    package func step(
        _ event: ControlEvent, at now: Moment, into effects: inout [ControlEffect]
    ) {
        self.now = now
        take(event)
        settle()
        effects += self.effects
        self.effects.removeAll(keepingCapacity: true)
    }

    private func take(_ event: ControlEvent) {
        switch event {
        case .started: stepQuorum(.started)
        case .message(let message): received(message)
        case .opened(let key, let info):
            peers.open(key, info)
            closeRevoked(among: [peers.connection(key)])
        case .frame(let key, let bytes): received(bytes, on: key)
        case .closed(let key): closed(key)
        case .session(let key, let event): handle(event, on: peers.connection(key))
        case .answered(let ticket, let frame, let version): answered(ticket, frame, version)
        case .lost(let ticket, let isRefused): lost(ticket, isRefused: isRefused)
        case .dialed(let ticket, let isRefused): dialed(ticket, isRefused: isRefused)
        case .diskDone(let job, let fault): done(job, fault)
        case .stalled(let time): stepController(.stalled(time))
        case .stopping:
            isStopping = true
            // A sole broker has nobody to hand over to.
            let others = replay.image.brokers.contains {
                $0.key != identity.settings.nodeID && !$0.value.isFenced
            }
            let handsOver =
                others && identity.settings.quorum.shutsDownControlled && !isDecommissioned
                && contradiction == nil
            if life != nil, handsOver { stepLife(.stopRequested) } else { sayGoodbye() }
        case .tick:
            if quorum.deadline <= now.instant { stepQuorum(.tick) }
            if let controller, controller.deadline <= now.instant { stepController(.tick) }
            if let life, life.deadline <= now.instant { stepLife(.tick) }
            if isStopping, now.instant >= goodbyeBy { end() }
        }
    }

    /// Whether this node leads the quorum, and decides.
    package var isController: Bool { controller != nil }

    /// Whether this node was configured as the only controller and no voter has been added since.
    var isAlone: Bool { identity.settings.isSole && quorum.voters.voters.count <= 1 }

    /// Whether this node was decommissioned and must exit. A voter keeps running for the quorum.
    package var isDecommissioned: Bool {
        let id = identity.settings.nodeID
        return replay.image.isDecommissioned(id) && quorum.voters.voter(id) == nil
    }

    /// When `.tick` is due.
    package var deadline: Instant {
        var deadline = min(quorum.deadline, calls.deadline)
        if let controller { deadline = min(deadline, controller.deadline) }
        if let life { deadline = min(deadline, life.deadline) }
        return isStopping ? min(deadline, goodbyeBy) : deadline
    }

    /// A number for something that is waited for. Never used again.
    func newNumber() -> UInt64 {
        lastNumber += 1
        return lastNumber
    }

    func postToShards(_ message: ShardMessage) {
        effects += (0..<identity.shardCount).map { .post(shard: $0, message) }
    }

    /// What follows from what the machines have said, until nothing does.
    private func settle() {
        if security.awaitsAcls, quorum.knownUntil(at: now.instant) != nil {
            security.update(replay.image, isCaughtUp: replay.end >= quorum.highWatermark)
        }
        pruneVoterAddresses()
        lookForController()
        missingQuorum.check(quorum, identity, at: now.instant, log: log)
        publish()
        tellKnown()
        answerEarly()
        askAgain()
        flush()
    }

    /// This node as it describes itself to the quorum.
    var ownVoter: Voter {
        if quorum.kraftVersion > 0 { ownEndpoints.update(from: quorum.voters, voterAddresses) }
        return ownEndpoints.voter
    }

    /// Ends the overrides of `storage set-voters` whose voters have a new committed address.
    private func pruneVoterAddresses() {
        guard !voterAddresses.overrides.isEmpty, quorum.highWatermark == quorum.end,
            quorum.knownUntil(at: now.instant) != nil,
            voterAddresses.prune(committed: quorum.voters)
        else { return }
        // If the write fails, the next start prunes the file again.
        try? store.save(voterAddresses)
    }

    /// Whoever waits for a controller need not wait longer once one is known.
    private func lookForController() {
        let isThisNode = quorum.leader == identity.settings.nodeID
        let known = isThisNode && controller == nil ? .none : quorum.leader
        guard known != knownController || quorum.epoch != knownEpoch else { return }
        (knownController, knownEpoch) = (known, quorum.epoch)
        guard known != .none else { return }
        calls.retryAll(with: known, at: now.instant)
        stepLife(.controllerFound)
        registerAsController()
        // Another leader is told once it has served this node as the voter that it is.
        if isThisNode { tellOwnAddress() }
    }

    // MARK: The published image

    /// Entries of the log are committed, in order.
    func committed(_ entries: [RaftEntry]) {
        guard failure == nil else { return }
        do throws(MetadataError) {
            try replay.replay(entries)
        } catch {
            // Others may read what this node cannot; it must not go on with half of it.
            return fail("cannot replay the metadata log: \(error)")
        }
        guard let end = entries.last?.end else { return }
        security.update(replay.image, isCaughtUp: false)
        noteSeat()
        noteBrokers()
        // Whoever is answered finds the change in this node's metadata.
        publish()
        stepController(.committed(to: end))
        stepLife(.replayed(end: end))
    }

    private func publish() {
        if let settings = replay.newSettings() {
            rules = ConfigRules(view: settings)
            stepController(.rulesChanged(rules))
        }
        guard let update = replay.publish(quorumLevel: quorum.kraftVersion) else { return }
        closeRevoked(among: peers.connections)
        postToShards(.metadata(update))
        if unfencedAt == nil, let life, life.isRegistered,
            let broker = replay.image.brokers[identity.settings.nodeID],
            broker.epoch == life.epoch, !broker.isFenced
        {
            unfencedAt = update.view.offset
        }
    }

    /// Tells the shards from time to time until when they miss nothing.
    private func tellKnown() {
        // For longer than a leader leads on that was replaced.
        let pause = max(.seconds(5), identity.quorum.timing.fetchTimeout * 2)
        guard lastKnown.map({ now.instant - $0 >= pause }) ?? true, replay.isPublished,
            let known = identity.brokenRules.node == .trustOldMetadata
                ? now.instant : quorum.knownUntil(at: now.instant),
            lastKnown.map({ known > $0 }) ?? true
        else { return }
        // A leader that was frozen finds requests of before, and takes them for new ones: what it
        // knew the last time is sure by now.
        if let lastKnown {
            postToShards(.metadataKnown(until: lastKnown))
        }
        lastKnown = known
    }

    func applied(by shard: Int, through end: Offset) {
        replay.applied(by: shard, through: end)
        guard replay.appliedEnd > .zero, !isServing, failure == nil, let life else { return }
        stepLife(.opened(hasLostRecords: store.directory.hasLostRecords))
        guard let unfencedAt, replay.appliedEnd >= unfencedAt else { return }
        isServing = true
        security.update(replay.image, isCaughtUp: true)
        effects.append(.serve(brokerEpoch: life.epoch))
    }

    // MARK: This node as a broker

    /// The epoch of this broker's registration; −1 before there is one.
    var brokerEpoch: Int64 { life?.epoch ?? -1 }

    func stepLife(_ event: BrokerLife.Event) {
        var effects: [BrokerLife.Effect] = []
        life?.step(event, at: now.instant, into: &effects)
        perform(effects)
    }

    private func perform(_ effects: [BrokerLife.Effect]) {
        for effect in effects {
            switch effect {
            case .save(let mark): self.effects.append(.disk(store.job(mark)))
            case .forgetLoss: self.effects.append(.disk(store.jobThatForgetsLoss()))
            case .register(let incarnation, let previousEpoch):
                ask(.registration, registration(incarnation, previousEpoch))
            case .heartbeat(let epoch, let wantsFence, let wantsShutDown):
                var request = BrokerHeartbeatRequest()
                request.brokerId = identity.settings.nodeID.rawValue
                request.brokerEpoch = epoch
                request.currentMetadataOffset = replay.end.rawValue - 1
                (request.wantFence, request.wantShutDown) = (wantsFence, wantsShutDown)
                // What a disk holds that failed is not known; one that is full lost nothing.
                if let cause = store.directory.offlineCause, !cause.isDiskFull {
                    request.offlineLogDirs = identity.directoryIDs
                }
                // Kafka leaves the directories as they are unless it gets a list.
                let level = replay.image.featureLevel(ClusterImage.metadataVersion)
                if level >= MetadataLevel.cordons {
                    let isLow = store.directory.reserve.isLow
                    request.cordonedLogDirs = isLow ? identity.directoryIDs : []
                }
                request.isDiskFull =
                    store.directory.reserve.isFull || store.directory.isSlow(at: now.instant)
                ask(.heartbeat, request)
            case .shortenedInterval(let interval, let session):
                let own = identity.settings.config.int("broker.heartbeat.interval.ms")
                log.warn(
                    "broker.heartbeat.interval.ms=\(own) is too long for the "
                        + "active controller's broker.session.timeout.ms=\(session), so this "
                        + "broker uses \(interval) ms: give all nodes the same "
                        + "values", code: "broker.heartbeat")
            case .openReplicas: replay.open()
            case .stop: sayGoodbye()
            }
        }
    }

    private func registration(
        _ incarnation: Uuid, _ previousEpoch: Int64
    ) -> BrokerRegistrationRequest {
        var request = BrokerRegistrationRequest()
        request.brokerId = identity.settings.nodeID.rawValue
        request.clusterId = identity.clusterID
        request.incarnationId = incarnation
        request.rack = identity.settings.rack
        request.logDirs = identity.directoryIDs
        request.lostTopics = store.directory.loss.topics.map(\.uuid)
        if request.lostTopics.isEmpty {
            request.previousBrokerEpoch = previousEpoch
        } else {
            request.partialEpoch = previousEpoch
        }
        request.listeners = identity.listeners.map { listener in
            var shown = BrokerRegistrationRequest.Listener()
            (shown.name, shown.host, shown.port) = (listener.name, listener.host, listener.port)
            shown.securityProtocol = listener.securityProtocol.code
            return shown
        }
        request.features = identity.registeredFeatures.map { feature in
            var shown = BrokerRegistrationRequest.Feature()
            shown.name = feature.name
            shown.minSupportedVersion = feature.levels.lowerBound
            shown.maxSupportedVersion = feature.levels.upperBound
            return shown
        }
        return request
    }

    // MARK: The end

    private var goodbyeBy: Instant = .distantFuture

    /// A controller's process has ended. Without a majority nobody is left to say goodbye to.
    func noteGone(_ node: NodeID) {
        guard isStopping, !hasSaidGoodbye else { return }
        questions.gone.insert(node)
        let left = quorum.voters.voters.count { !questions.gone.contains($0.key.id) }
        if left < quorum.voters.majority { sayGoodbye() }
    }

    /// The broker's part is over: the quorum's follows, which hands over what it leads.
    private func sayGoodbye() {
        guard isStopping, !hasSaidGoodbye else { return }
        hasSaidGoodbye = true
        goodbyeBy = now.instant + .seconds(2)
        stepQuorum(.stopping)
        if !quorum.isLeader { end() }
    }

    /// The quorum's part is over as well.
    func end() {
        guard hasSaidGoodbye, goodbyeBy != .distantFuture else { return }
        goodbyeBy = .distantFuture
        effects.append(.stopped)
    }

    /// Nothing more can be changed: all that waits is told so.
    func fail(_ reason: String) {
        guard failure == nil else { return }
        log.error(
            "the metadata log is offline: fix the cause, then restart the node",
            code: "metadata.offline", ["cause": .text(reason)])
        goOffline(reason)
    }

    /// Fails all pending requests and withdraws the node until it is restarted.
    func goOffline(_ reason: String) {
        failure = reason
        stepQuorum(.diskFailed)
        failCalls()
        // A sole broker has nobody to hand over to, and tells its clients why. Clients that stayed
        // with another would be told of a cluster that is no more.
        guard !isAlone else { return }
        stepLife(.failed)
        effects.append(.withdraw)
    }
}

// How it is opened, and what others see of it.
extension ControlLoop {
    /// Opens the metadata log of a node and makes its control loop.
    package static func open(
        _ settings: NodeSettings, directory: LogDirectory, listeners: NodeListeners, shards: Int,
        on host: ControlHost, log: Log
    ) throws(MetadataStoreError) -> ControlLoop {
        let (store, found) = try MetadataLogStore.open(
            in: directory, openFiles: OpenFileCache(capacity: 16), now: host.now)
        if store.bytesCutAtOpening > 0 {
            log.warn(
                "truncated an incomplete write at the end of the log", code: "storage.cut",
                [
                    "partition": .text(MetadataLogStore.folderName),
                    "bytes": LogValue(store.bytesCutAtOpening),
                ])
        }
        if directory.replayedJournal == .damaged {
            log.warn(
                "the journal is damaged; the missing records are fetched from other replicas if "
                    + "they have them", code: "storage.lost", ["directory": .text(directory.path)])
        }
        var identity = ControlIdentity(
            settings: settings, clusterID: directory.identity.clusterID,
            directoryID: directory.identity.directoryID, bootID: host.bootID,
            listeners: listeners.clients, controllerListeners: listeners.controllers,
            shardCount: shards, bootstrap: try store.bootstrapRecords() ?? Bootstrap.records(),
            mayVote: found.recovery.state != nil)
        if found.recovery.hasForgottenVotes(identity.quorum.me.key) {
            throw MetadataStoreError(
                "\(directory.path)/\(MetadataLogStore.folderName)/quorum-state is missing: "
                    + "without it this node could vote twice in one election. Restore the file, "
                    + "or start with an empty data directory so that the node copies all data "
                    + "from the other nodes")
        }
        identity.quorum.mutation = host.brokenRules.quorum
        identity.quorum.comparesLogs = host.brokenRules.node != .trustEpochs
        identity.brokenRules = host.brokenRules
        identity.metadataBatchMax = host.metadataBatchMax
        if host.metadataBatchMax != nil { store.logBytesMax = 1 }
        return ControlLoop(
            identity, store: store, found: found, random: host.random, log: log, now: host.now,
            problemOfTLS: host.problemOfTLS)
    }

    package var status: ControlStatus {
        let isBroker = identity.settings.roles.contains(.broker)
        return ControlStatus(
            image: replay.image, hasController: quorum.hearsLeader(at: now.instant),
            epoch: quorum.epoch,
            applyLag: max(0, quorum.highWatermark.rawValue - replay.end.rawValue)
                + replay.unapplied,
            isServing: isServing || !isBroker, isRegistered: brokerEpoch >= 0 || !isBroker,
            leading: leading)
    }

    private var leading: ControlStatus.Leading? {
        guard let controller, let quorum = quorum.description(at: now) else { return nil }
        let nodes = (quorum.voters + quorum.observers).filter {
            $0.key.id != identity.settings.nodeID
        }
        let end = self.quorum.end.rawValue
        return ControlStatus.Leading(
            lags: nodes.map { ($0.key.id, end - max($0.end.rawValue, 0)) },
            elections: controller.elections, uncleanElections: controller.uncleanElections)
    }
}
