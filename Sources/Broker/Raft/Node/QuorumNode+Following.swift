internal import MillraceBase

/// How a follower's or observer's log becomes the leader's: by Fetch and FetchSnapshot.
extension QuorumNode {
    /// Asks the leader for what follows; who has no vote and knows no leader asks any node for it.
    /// The offset asked from says that all before it is on this disk, so it waits for the disk.
    mutating func fetch(at now: Instant, into effects: inout [QuorumEffect]) {
        let isReady = log.isPersisted || config.mutation == .fetchesFromUnsyncedEnd
        guard term == nil, isReady, !fetcher.isInstalling, let node = source() else {
            return fetcher.ask(at: .distantFuture)
        }
        let question = Question.fetch(
            epoch: epoch, replica: me, offset: log.end, lastEpoch: log.lastEpoch,
            highWatermark: highWatermark, correlation: fetcher.nextCorrelation())
        fetcher.asked(question, at: now, until: now + config.timing.requestTimeout)
        send(.ask(node, question), into: &effects)
    }

    private mutating func source() -> NodeID? {
        if elector.leader != .none { return elector.leader }
        guard !isVoter else { return nil }
        let voters = voters.voters.map(\.key.id).filter { !config.bootstrap.contains($0) }
        return elector.pick((config.bootstrap + voters).filter { $0 != me.id })
    }

    mutating func answered(
        _ answer: Answer, _ question: Question, _ node: NodeID, _ batches: [LogBatch],
        at now: Instant, into effects: inout [QuorumEffect]
    ) {
        switch question {
        case .vote(let epoch, _, _, _, _, let isPreVote):
            elector.count(
                node, isGranted: answer.outcome == .granted, epoch: epoch, isPreVote: isPreVote)
            closeBallot(at: now, into: &effects)
        case .beginEpoch, .endEpoch, .join: break
        case .fetch, .fetchSnapshot:
            let takesAny = config.mutation == .servesOtherEpochs
            guard term == nil, fetcher.answered(question) || takesAny else { return }
            let isCurrent = answer.epoch == epoch && node == elector.leader || takesAny
            guard isCurrent, answer.outcome != .refused else {
                // Who was our leader is none any more, and says so.
                if node == elector.leader { elector.unheard(at: now) }
                return fetcher.ask(at: now + elector.wait(.zero, config.timing.retryMax))
            }
            elector.heard(at: now)
            fetched(answer.outcome, of: question, batches, at: now, into: &effects)
        }
    }

    private mutating func fetched(
        _ outcome: Answer.Outcome, of question: Question, _ batches: [LogBatch], at now: Instant,
        into effects: inout [QuorumEffect]
    ) {
        switch outcome {
        case .records(_, let committed):
            store(batches, into: &effects)
            learnCommitted(min(committed, log.end), at: now, into: &effects)
            // A new leader does not know what is committed before it has committed something.
            if committed <= log.end, commits.epoch == epoch { fetcher.knowsAll() }
            takeSeat(at: now, into: &effects)
        case .diverging(let epoch, let end, let committed):
            // The high watermark counts only once the logs agree: ours may end in what is not
            // committed.
            if config.mutation == .highWatermarkOfDivergingAnswer {
                learnCommitted(min(committed, log.end), at: now, into: &effects)
            }
            guard cut(to: log.cut(for: epoch, end: end), at: now, into: &effects) else { return }
        case .snapshot(let id):
            guard id.end > highWatermark else {
                return contradicted(at: id.end, at: now, into: &effects)
            }
            return fetchSnapshot(id, from: 0, at: now, into: &effects)
        case .snapshotPart(let id, _, let next):
            guard case .fetchSnapshot(_, _, id, let position, _) = question else { break }
            if let next {
                guard next > position else { break }
                return fetchSnapshot(id, from: next, at: now, into: &effects)
            }
            fetcher.isInstalling = true
            effects.append(.installSnapshot(id))
        case .granted, .refused, .done: break
        }
        fetch(at: now, into: &effects)
    }

    private mutating func store(_ batches: [LogBatch], into effects: inout [QuorumEffect]) {
        for batch in batches {
            let entry = batch.entry
            // A peer's word: what cannot follow is left out, and asked for again.
            guard entry.baseOffset == log.end, entry.epoch >= log.lastEpoch, entry.epoch <= epoch
            else { return }
            write(batch, into: &effects)
        }
    }

    mutating func write(_ batch: LogBatch, into effects: inout [QuorumEffect]) {
        let entry = batch.entry
        log.append(epoch: entry.epoch, to: entry.end)
        commits.append(entry)
        if let voters = entry.voters { history.append(voters, at: entry.baseOffset) }
        effects.append(.append(batch))
    }

    /// - Returns: false if the leader wants more cut than may be: it asks again later.
    @discardableResult
    mutating func cut(
        to end: Offset, at now: Instant, into effects: inout [QuorumEffect]
    ) -> Bool {
        guard end >= highWatermark else {
            contradicted(at: end, at: now, into: &effects)
            return false
        }
        guard end < log.end else { return true }
        log.truncate(to: end)
        history.truncate(to: end)
        commits.truncate(to: end)
        effects.append(.truncate(to: end))
        return true
    }

    private mutating func contradicted(
        at offset: Offset, at now: Instant, into effects: inout [QuorumEffect]
    ) {
        effects.append(.contradicted(by: elector.leader, at: offset))
        fetcher.ask(at: now + config.timing.requestTimeout)
    }

    private mutating func learnCommitted(
        _ end: Offset, at now: Instant, into effects: inout [QuorumEffect]
    ) {
        guard end > highWatermark, commit(to: end, into: &effects) else { return }
        takeSnapshotIfDue(at: now, into: &effects)
    }

    private mutating func fetchSnapshot(
        _ id: SnapshotID, from position: Int64, at now: Instant, into effects: inout [QuorumEffect]
    ) {
        let question = Question.fetchSnapshot(
            epoch: epoch, replica: me, id, position: position,
            correlation: fetcher.nextCorrelation())
        fetcher.asked(question, at: now, until: now + config.timing.requestTimeout)
        send(.ask(elector.leader, question), into: &effects)
    }

    mutating func installed(
        _ id: SnapshotID, _ voters: VoterSet?, at now: Instant, into effects: inout [QuorumEffect]
    ) {
        precondition(term == nil, "a leader cannot install a snapshot")
        precondition(id.end >= highWatermark, "the snapshot ends below the high watermark")
        fetcher.isInstalling = false
        log.replace(by: id)
        commits = Commits(after: id, [])
        snapshots.installed(id, at: now)
        if voters == nil, history.beginsStatic {
            // An uncommitted change to dynamic voters is gone with the log.
            history.truncate(to: .zero)
        } else {
            history = VoterHistory(voters ?? VoterSet(), at: id.end + -1)
        }
        fetch(at: now, into: &effects)
    }

    /// The node's id has a seat, but this directory does not sit on it: the disk was replaced.
    private mutating func takeSeat(at now: Instant, into effects: inout [QuorumEffect]) {
        guard config.isController, !isLeaving, !isVoter, !history.isStatic, joinAt <= now else {
            return
        }
        guard voters.voter(me.id) != nil || voters.vacancies.contains(me.id) else { return }
        joinAt = now + config.timing.requestTimeout / 2
        send(.ask(elector.leader, .join(epoch: epoch, config.me)), into: &effects)
    }
}
