internal import BrokerProtocol
internal import MillraceBase
internal import MillraceProtocol

/// What the active controller knows of a broker's process beyond the log: sessions catch the silent
/// host, closed connections and refused ones the dead process.
struct BrokerLiveness: Sendable {
    var heardAt: Instant
    /// Which connection brought its last word; nil: it is this very process, or a predecessor
    /// heard.
    var connection: UInt64?
    var isConnected: Bool
    /// How often nobody listened at its address since its connection closed.
    var refusals = 0
    /// How often somebody did.
    var answers = 0
    /// The last record of the metadata log that it has replayed.
    var metadataOffset: Int64 = -1
    /// Where the metadata log ended when it had begun to shut down.
    var shutDownFrom: Offset
}

extension ActiveController {
    /// A new controller knows what the log holds, and no connection.
    mutating func takeOver(at now: Moment, into effects: inout [ControllerEffect]) {
        for (id, broker) in staged.brokers where !broker.isFenced {
            lives[id] = BrokerLiveness(
                heardAt: now.instant, connection: nil, isConnected: false, shutDownFrom: end)
            suspect(id, into: &effects)
        }
    }

    /// Nobody could be heard so far, and all have a session's time: but a predecessor's silence
    /// began when the quorum no longer heard it. Were it counted anew, a host that hangs would take
    /// two time-outs with it. It has a moment to speak, if it is its term alone that ended.
    mutating func beginSessions(at now: Instant) {
        for (id, _) in lives {
            var heardAt = now
            if let predecessor, predecessor.node == id {
                let timeToSpeak = settings.sessionTimeout / 6
                heardAt = max(predecessor.heardAt, now + (timeToSpeak - settings.sessionTimeout))
            }
            lives.modify(id) { $0.heardAt = heardAt }
        }
    }

    private mutating func hear(_ id: NodeID, _ connection: UInt64?, at now: Moment) {
        let unheard = BrokerLiveness(
            heardAt: now.instant, connection: connection, isConnected: true, shutDownFrom: end)
        lives.modify(id, default: unheard) { life in
            life.heardAt = now.instant
            (life.connection, life.isConnected, life.refusals) = (connection, true, 0)
        }
    }

    // MARK: Words

    mutating func register(
        _ request: BrokerRegistrationRequest, _ connection: UInt64?, at now: Moment,
        into effects: inout [ControllerEffect]
    ) -> ControlReply {
        let id = NodeID(request.brokerId)
        if request.clusterId == settings.clusterID, let known = staged.brokers[id],
            known.incarnation != request.incarnationId,
            !isGone(known, request, connection, at: now),
            !settings.mutations.contains(.replaceLiving)
        {
            // Another process of that id is alive, as far as is known, be it that it only opens its
            // logs yet: to be asked again.
            return ControlRequest.registerBroker(request).refused(
                with: .duplicateBrokerRegistration)
        }
        let decision = decide(.registerBroker(request), at: now)
        guard case .registerBroker(let response) = decision.reply, response.errorCode == 0 else {
            return decision.reply
        }
        append(decision, at: now, into: &effects)
        // The next life: nothing that was known of the last counts.
        if !decision.records.isEmpty { lives[id] = nil }
        hear(id, connection, at: now)
        return decision.reply
    }

    /// Whether the broker's registered life is surely, or by its silence, over.
    private func isGone(
        _ known: BrokerImage, _ request: BrokerRegistrationRequest, _ connection: UInt64?,
        at now: Moment
    ) -> Bool {
        guard let life = lives[known.id] else { return true }
        if settings.imitatesKafka { return now.instant >= life.heardAt + settings.sessionTimeout }
        let isSameDisk = !known.directories.isEmpty && known.directories == request.logDirs.sorted()
        // On the connection of its heartbeats the process itself begins anew.
        let isItself = life.connection == connection
        // Whom this controller has not heard yet may be alive: the asker has a copy of its disk.
        let mayBeAlive = life.connection == nil && now.instant - life.heardAt < firstWordTime
        return life.refusals >= Self.refusalsMax
            || isSameDisk && (!life.isConnected && !mayBeAlive || isItself)
            || now.instant >= life.heardAt + settings.sessionTimeout
    }

    /// Within it a broker that is alive speaks to a new controller; a new process from its disk is
    /// to wait no longer.
    private var firstWordTime: Duration { min(settings.restartTimeout / 6, .milliseconds(500)) }

    mutating func heartbeat(
        _ request: BrokerHeartbeatRequest, _ connection: UInt64?, at now: Moment,
        into effects: inout [ControllerEffect]
    ) -> ControlReply {
        let id = NodeID(request.brokerId)
        guard let broker = staged.brokers[id], broker.epoch == request.brokerEpoch else {
            return decide(.heartbeat(request), at: now).reply
        }
        hear(id, connection, at: now)
        lives.modify(id) { $0.metadataOffset = request.currentMetadataOffset }
        let decision = decide(
            .heartbeat(request), isShutdownKnown: isShutdownKnown(of: id), at: now)
        append(decision, at: now, into: &effects)
        if let changed = staged.brokers[id] {
            if changed.isShuttingDown, !broker.isShuttingDown {
                lives.modify(id) { $0.shutDownFrom = end }
            }
            if broker.isFenced, !changed.isFenced { reviewSoon(at: now) }
            if broker.isDiskFull != changed.isDiskFull {
                relieveFullBrokers(at: now, into: &effects)
                reviewSoon(at: now)
            }
        }
        return decision.reply
    }

    mutating func relieveFullBrokers(at now: Moment, into effects: inout [ControllerEffect]) {
        var election = LeaderElection(controller: controller, image: staged)
        election.relieveFullBrokers()
        if !election.records.isEmpty { append(Decision(election), at: now, into: &effects) }
    }

    private func isShutdownKnown(of id: NodeID) -> Bool {
        guard let from = lives[id]?.shutDownFrom else { return false }
        return staged.brokers.keys.allSatisfy { other in
            !staged.isActive(other) || (lives[other]?.metadataOffset ?? -1) >= from.rawValue - 1
        }
    }

    mutating func reviewSoon(at now: Moment) {
        reviewAt = min(reviewAt, now.instant + settings.reviewDelay)
    }

    // MARK: Silence

    mutating func closed(_ connection: UInt64, into effects: inout [ControllerEffect]) {
        for (id, life) in lives where life.isConnected && life.connection == connection {
            lives.modify(id) { $0.isConnected = false }
            suspect(id, into: &effects)
        }
    }

    private mutating func suspect(_ id: NodeID, into effects: inout [ControllerEffect]) {
        lives.modify(id) { ($0.refusals, $0.answers) = (0, 0) }
        dial(id, after: .zero, into: &effects)
    }

    private func dial(
        _ id: NodeID, after delay: Duration, into effects: inout [ControllerEffect]
    ) {
        guard let broker = staged.brokers[id], !broker.isFenced,
            let endpoint = broker.endpoint(listener: settings.interBrokerListener)
        else { return }
        effects.append(
            .dial(
                id, epoch: broker.epoch, host: endpoint.host, port: Int32(endpoint.port),
                after: delay))
    }

    /// A process that is killed closes its sockets one after the other: its listener may take a
    /// connection when another has ended already. Who listens so often is alive.
    private static let answersMax = 10

    /// Nobody listens at its address any more.
    private static let refusalsMax = 2

    /// The verdict is about one life: the next may have registered meanwhile, and not listen yet.
    mutating func dialed(
        _ id: NodeID, epoch: Int64, isRefused: Bool, at now: Moment,
        into effects: inout [ControllerEffect]
    ) {
        guard let broker = staged.brokers[id], broker.epoch == epoch, !broker.isFenced,
            let life = lives[id], !life.isConnected
        else { return }
        guard isRefused else {
            lives.modify(id) { ($0.refusals, $0.answers) = (0, life.answers + 1) }
            guard life.answers + 1 < Self.answersMax else { return }
            return dial(id, after: settings.dialAgainAfter, into: &effects)
        }
        lives.modify(id) { $0.refusals += 1 }
        if life.refusals + 1 < Self.refusalsMax {
            dial(id, after: settings.dialAgainAfter, into: &effects)
        } else {
            append(controller.fence([id], staged), at: now, into: &effects)
        }
    }

    /// The controller could not receive heartbeats for this long, so no session has aged.
    mutating func extendSessions(by stall: Duration, at now: Instant) {
        for (id, _) in lives { lives.modify(id) { $0.heardAt = min($0.heardAt + stall, now) } }
    }

    /// Fences all whose session has ended, at once.
    mutating func fenceSilent(at now: Moment, into effects: inout [ControllerEffect]) {
        let silent = lives.filter { id, life in
            staged.brokers[id]?.isFenced == false
                && now.instant >= life.heardAt + settings.sessionTimeout
        }
        guard !silent.isEmpty else { return }
        append(controller.fence(silent.map(\.key), staged), at: now, into: &effects)
    }
}
