internal import MillraceBase
internal import MillraceProtocol

// The phases of a rebalance: all join, the leader's assignment comes, it is given out.
extension GroupCoordinator {
    mutating func rebalanceOrCompleteJoin(
        _ id: String, _ now: Moment, _ effects: inout [GroupEffect]
    ) {
        if classic[id]?.state == .preparingRebalance {
            completeJoinIfAllAreHere(id, now, &effects)
        } else {
            prepareRebalance(id, now, &effects)
        }
    }

    /// The join phase begins: all members are to join again.
    mutating func prepareRebalance(
        _ id: String, _ now: Moment, _ effects: inout [GroupEffect]
    ) {
        guard let group = classic[id] else { return }
        precondition(group.state != .preparingRebalance, "the group is already rebalancing")
        if group.state == .completingRebalance {
            for member in group.order { classic[id]?.members[member]?.assignment = [] }
            refuseSyncs(of: id, .rebalanceInProgress, now, &effects)
        }
        cancelTimers(id)
        classic[id]?.appendedAssignment = [:]
        classic[id]?.pendingSync = []
        classic[id]?.move(to: .preparingRebalance, at: now.timestamp)
        guard group.state == .empty else {
            if classic[id]?.haveAllJoined == true {
                joinPhaseEnded(id, now, &effects)
            } else {
                scheduleJoinPhase(id, after: .milliseconds(group.rebalanceTimeoutMs), now)
            }
            return
        }
        // Members of a new group tend to come together: wait for more of them.
        let isJob = group.protocolType == jobProtocolType
        let delay = isJob ? .zero : settings.initialRebalanceDelay
        let whole = Duration.milliseconds(group.rebalanceTimeoutMs)
        classic[id]?.initialDelay = InitialDelay(left: max(whole - delay, .zero))
        if delay <= .zero {
            joinPhaseEnded(id, now, &effects)
        } else {
            scheduleJoinPhase(id, after: delay, now)
        }
    }

    private mutating func cancelTimers(_ id: String) {
        for case let timer? in [classic[id]?.joinTimer, classic[id]?.syncTimer] {
            timers.cancel(timer)
        }
        classic[id]?.joinTimer = nil
        classic[id]?.syncTimer = nil
    }

    private mutating func scheduleJoinPhase(_ id: String, after delay: Duration, _ now: Moment) {
        let timer = timers.schedule(.joinPhase(group: id), at: now.instant + delay)
        classic[id]?.joinTimer = timer
    }

    /// Ends the join phase early, if nobody is awaited any more.
    mutating func completeJoinIfAllAreHere(
        _ id: String, _ now: Moment, _ effects: inout [GroupEffect]
    ) {
        guard let group = classic[id], group.state == .preparingRebalance,
            group.initialDelay == nil, group.haveAllJoined
        else { return }
        joinPhaseEnded(id, now, &effects)
    }

    /// The join phase is over, or the first rebalance's delay.
    mutating func joinPhaseEnded(
        _ id: String, _ now: Moment, _ effects: inout [GroupEffect]
    ) {
        guard let group = classic[id], group.state == .preparingRebalance else { return }
        if let delay = group.initialDelay, delay.hasNewMember, delay.left > .zero {
            let step = min(settings.initialRebalanceDelay, delay.left)
            let left = max(delay.left - settings.initialRebalanceDelay, .zero)
            classic[id]?.initialDelay = InitialDelay(left: left)
            return scheduleJoinPhase(id, after: step, now)
        }
        classic[id]?.initialDelay = nil
        cancelTimers(id)
        for member in group.joined where member.awaitingJoin == nil && member.instanceID == nil {
            drop(member.id, of: id, .unknownMemberId, &effects)
        }
        guard electLeader(id) else {
            // Only static members are left, and none is back: their sessions decide.
            let timeout = Duration.milliseconds(max(group.rebalanceTimeoutMs, 1))
            return scheduleJoinPhase(id, after: timeout, now)
        }
        beginGeneration(id, now, &effects)
    }

    /// - Returns: whether there is a leader that has joined, or nobody to lead.
    private mutating func electLeader(_ id: String) -> Bool {
        guard let group = classic[id], !group.members.isEmpty else { return true }
        if let leader = group.leader, group.members[leader]?.awaitingJoin != nil { return true }
        guard let first = group.joined.first(where: { $0.awaitingJoin != nil }) else {
            return false
        }
        classic[id]?.leader = first.id
        return true
    }

    private mutating func beginGeneration(
        _ id: String, _ now: Moment, _ effects: inout [GroupEffect]
    ) {
        guard var group = classic[id] else { return }
        // Clients compare generations: after the last possible number they begin anew.
        group.generation = group.generation == .max ? 1 : group.generation + 1
        guard !group.members.isEmpty else {
            group.protocolName = nil
            group.leader = nil
            group.move(to: .empty, at: now.timestamp)
            classic[id] = group
            _ = append([GroupRecords.group(id, group.metadata())], group: id, &effects)
            return
        }
        group.protocolName = group.votedProtocol()
        group.move(to: .completingRebalance, at: now.timestamp)
        group.pendingSync = Set(group.order.map { ExactName($0) })
        classic[id] = group
        for member in group.order {
            var response = group.joinResponse(to: member)
            if group.isLeader(member) { response.members = group.joinMembers }
            if let token = classic[id]?.takeJoin(of: member) {
                effects.append(.reply(token, .join(response)))
            }
            classic[id]?.members[member]?.isNew = false
            classic[id]?.members[member]?.epochBeforeDowngrade = nil
            restartSession(id, member, now)
        }
        classic[id]?.syncTimer = timers.schedule(
            .syncPhase(group: id), at: now.instant + .milliseconds(group.rebalanceTimeoutMs))
    }

    /// Who joined and did not send SyncGroup in time is put out.
    mutating func syncPhaseEnded(
        _ id: String, _ now: Moment, _ effects: inout [GroupEffect]
    ) {
        guard let group = classic[id], !group.pendingSync.isEmpty else { return }
        switch group.state {
        case .empty, .preparingRebalance: return
        case .completingRebalance, .stable:
            for member in group.order where group.pendingSync.contains(ExactName(member)) {
                drop(member, of: id, .unknownMemberId, &effects)
            }
            prepareRebalance(id, now, &effects)
        }
    }

    /// The assignment is in the log: the group is stable.
    mutating func giveOutAssignment(
        _ id: String, _ generation: Int32, _ now: Moment, _ effects: inout [GroupEffect]
    ) {
        guard let group = classic[id], group.state == .completingRebalance,
            group.generation == generation
        else { return }  // another rebalance has begun
        classic[id]?.appendedAssignment = [:]
        classic[id]?.move(to: .stable, at: now.timestamp)
        for member in group.order {
            classic[id]?.members[member]?.assignment = group.appendedAssignment[member] ?? []
            guard let token = classic[id]?.takeSync(of: member) else { continue }
            if let response = classic[id]?.syncResponse(to: member) {
                effects.append(.reply(token, .sync(response)))
            }
            restartSession(id, member, now)
        }
    }

    // MARK: Members that go

    /// Takes a member out, and answers what it waits for.
    mutating func drop(
        _ member: String, of id: String, _ code: ErrorCode, _ effects: inout [GroupEffect]
    ) {
        if let session = classic[id]?.members[member]?.session { timers.cancel(session) }
        answer(member, of: id, code, &effects)
        classic[id]?.remove(member)
        classic[id]?.appendedAssignment[member] = nil
    }

    /// Answers a member's waiting requests with an error.
    mutating func answer(
        _ member: String, of id: String, _ code: ErrorCode, _ effects: inout [GroupEffect]
    ) {
        if let token = classic[id]?.takeJoin(of: member) {
            effects.append(.reply(token, .join(Joining.refusal(code, member: member))))
        }
        answerSync(member, of: id, code, &effects)
    }

    /// Tells everybody who waits for an assignment that none comes. Their sessions begin anew: who
    /// waits sends no heartbeats.
    mutating func refuseSyncs(
        of id: String, _ code: ErrorCode, _ now: Moment, _ effects: inout [GroupEffect]
    ) {
        for member in classic[id]?.order ?? []
        where classic[id]?.members[member]?.awaitingSync != nil {
            answerSync(member, of: id, code, &effects)
            restartSession(id, member, now)
        }
    }

    mutating func answerSync(
        _ member: String, of id: String, _ code: ErrorCode, _ effects: inout [GroupEffect]
    ) {
        guard let token = classic[id]?.takeSync(of: member) else { return }
        var response = SyncGroupResponse()
        response.errorCode = code.rawValue
        effects.append(.reply(token, .sync(response)))
    }

    /// Members have gone: the others share anew.
    mutating func afterRemoval(_ id: String, _ now: Moment, _ effects: inout [GroupEffect]) {
        switch classic[id]?.state {
        case .stable, .completingRebalance: prepareRebalance(id, now, &effects)
        case .preparingRebalance: completeJoinIfAllAreHere(id, now, &effects)
        case .empty, nil: break
        }
    }
}

extension ClassicGroup {
    /// The answer to a member's SyncGroup in this generation.
    func syncResponse(to member: String) -> SyncGroupResponse {
        var response = SyncGroupResponse()
        response.protocolType = protocolType
        response.protocolName = protocolName
        response.assignment = members[member]?.assignment ?? []
        return response
    }
}
