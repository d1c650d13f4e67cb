import MillraceBase
import Replication
import Storage
import TestSupport
import Testing

/// Three replicas on real logs, and a controller: leaders change, metadata and answers come late or
/// not at all. What was committed once stays, on every later leader; where logs are cleaned, that
/// is the last word on each key.
struct RandomHistoryTests {
    @Test(arguments: [false, true])
    func whatIsCommittedStays(isCompacted: Bool) throws {
        for seed in Cases.divided(1...8 as ClosedRange<UInt64>, quick: 4) {
            var history = try RandomHistory(seed: seed, isCompacted: isCompacted)
            let violation = try history.run(steps: isCompacted ? 1_000 : 400) ?? history.heal()
            #expect(violation == nil, "seed \(seed)")
        }
    }

    @Test(arguments: [
        Mutation.truncateToHighWatermark, .appendStaleAnswers, .exposeOwnEnd, .joinersDoNotHold,
        .leaversDoNotHold,
    ])
    func aBrokenRuleIsNoticed(_ mutation: Mutation) throws {
        for seed in 1...100 as ClosedRange<UInt64> {
            var history = try RandomHistory(seed: seed, breaking: [mutation])
            if try history.run(steps: 400) != nil { return }
        }
        Issue.record("\(mutation) goes unnoticed")
    }

    @Test(arguments: [Mutation.cleanUndecided, .dropDeletionsAlone])
    func aBrokenRuleOfCleaningIsNoticed(_ mutation: Mutation) throws {
        for seed in 1...100 as ClosedRange<UInt64> {
            var history = try RandomHistory(seed: seed, isCompacted: true, breaking: [mutation])
            if try history.run(steps: 1_000) ?? history.heal() != nil { return }
        }
        Issue.record("\(mutation) goes unnoticed")
    }
}

/// One run, drawn from a seed.
private struct RandomHistory {
    private struct LateAnswer {
        var follower: Int
        var position: FetchPosition
        var answer: TestReplica.Answer
    }

    private struct State {
        var leader: Int32 = 1
        var epoch: Int32 = 0
        var isr: [Int32] = [1, 2, 3]
        var since = Instant.zero
    }

    private var random: SeededGenerator
    private let replicas: [TestReplica]
    /// The metadata log; an index is a partition epoch.
    private var log = [State()]
    /// How much of it each replica knows.
    private var known = [0, 0, 0]
    private var questions: [(epoch: LeaderEpoch, proposal: ISRProposal)] = []
    private var late: [LateAnswer] = []
    /// Without cleaning: all bytes.
    private var committed: [UInt8] = []
    private let isCompacted: Bool
    /// The last word on each key, and the end of what is committed.
    private var words: [UInt8: LastWord] = [:]
    private var committedEnd: Int64 = 0
    /// A replica that nobody reaches, for days maybe.
    private var absent: Int?
    private var marks: [Int64] = [0, 0, 0]
    /// Appends and flushes that are not reported yet, of each replica.
    private var writes: [[PartitionAppend]] = [[], [], []]
    private var flushes: [FlushJob?] = [nil, nil, nil]

    init(seed: UInt64, isCompacted: Bool = false, breaking mutations: [Mutation] = []) throws {
        random = SeededGenerator(seed: seed)
        self.isCompacted = isCompacted
        var config = LogConfig()
        if isCompacted {
            (config.compacts, config.deletes, config.minCleanableRatio) = (true, false, 0)
            config.segmentBytes = 200
        }
        replicas = try (1...3).map { try TestReplica($0, breaking: mutations, config: config) }
        for index in replicas.indices { try learn(index) }
    }

    private var state: State { log[log.count - 1] }

    private mutating func change(to next: State) {
        log.append(next)
        log[log.count - 1].since = replicas[0].now.instant
    }

    /// Until when a replica has missed no change.
    private func knownUntil(_ index: Int) -> Instant {
        known[index] < log.count ? log[known[index]].since : replicas[index].now.instant
    }

    private mutating func learn(_ index: Int) throws {
        guard known[index] < log.count else { return }
        let state = log[known[index]]
        try replicas[index].assign(
            leader: state.leader, epoch: state.epoch, change: Int32(known[index]), isr: state.isr)
        known[index] += 1
    }

    mutating func run(steps: Int) throws -> String? {
        for _ in 0..<steps {
            let index = Int.random(in: 0..<3, using: &random)
            try step(index)
            for index in replicas.indices { collect(index) }
            if let violation = try check() { return violation }
        }
        return nil
    }

    private mutating func step(_ index: Int) throws {
        let replica = replicas[index]
        guard index != absent else { return }
        switch Int.random(in: 0..<(isCompacted ? 22 : 20), using: &random) {
        case 0..<4:
            guard replica.partition.isLeader else { return }
            writes[index].append(
                try replica.append(
                    Int.random(in: 1...3, using: &random),
                    of: isCompacted ? UInt8.random(in: 0..<32, using: &random) : nil,
                    isDeletion: isCompacted && Bool.random(using: &random), waitsForAll: false))
            if Bool.random(using: &random) { try finishWrites(index) }
        case 4..<11: try fetch(index)
        case 11..<13:
            if isCompacted {
                if Int.random(in: 0..<10, using: &random) == 0 { try waitForADay() }
                if Int.random(in: 0..<20, using: &random) == 0 {
                    absent = [nil, 0, 1, 2].randomElement(using: &random) ?? nil
                }
            }
            pass(Int64.random(in: 0...20, using: &random))
            replica.tick()
        case 13: elect()
        case 14: fence()
        case 15: answerQuestion()
        case 16:
            guard let answer = late.randomElement(using: &random) else { return }
            _ = try replicas[answer.follower].take(answer.answer, answering: answer.position)
        case 17:
            try finishWrites(index)
            try flush(index)
        case 18..<20: try learn(index)
        default: try replica.clean(known: knownUntil(index))
        }
    }

    private func pass(_ seconds: Int64) {
        for replica in replicas { replica.pass(seconds) }
    }

    /// What was deleted before may be forgotten then. No answer takes that long, but news may: who
    /// hears no controller does not know that a replica is away.
    private mutating func waitForADay() throws {
        late = []
        pass(86_400)
        for _ in 0..<5 { for index in replicas.indices where index != absent { try fetch(index) } }
    }

    private mutating func finishWrites(_ index: Int) throws {
        for write in writes[index] { try replicas[index].written(write) }
        writes[index] = []
    }

    /// Begins a flush, or ends the one that is under way.
    private mutating func flush(_ index: Int) throws {
        let log = replicas[index].partition.log
        if let job = flushes[index] {
            try job.perform()
            log.flushed(job, now: replicas[index].now.instant)
            flushes[index] = nil
        } else {
            flushes[index] = try log.beginFlush()
        }
    }

    private mutating func fetch(_ index: Int) throws {
        guard case .follower(let leader) = replicas[index].partition.role,
            Int(leader.rawValue) - 1 != absent,
            let position = replicas[index].partition.fetchPosition
        else { return }
        let answer = try replicas[Int(leader.rawValue) - 1].answer(
            position, of: replicas[index].node,
            bytesMax: Int.random(in: 1...400, using: &random))
        if Int.random(in: 0..<4, using: &random) == 0 {
            late.append(LateAnswer(follower: index, position: position, answer: answer))
            if late.count > 5 { late.removeFirst() }
        } else {
            _ = try replicas[index].take(answer, answering: position)
        }
    }

    private mutating func elect() {
        var next = state
        guard let leader = next.isr.filter({ $0 != next.leader }).randomElement(using: &random)
        else { return }
        if Bool.random(using: &random) { next.isr.removeAll { $0 == next.leader } }
        next.leader = leader
        next.epoch += 1
        change(to: next)
    }

    /// A follower is taken for dead.
    private mutating func fence() {
        var next = state
        guard let node = next.isr.filter({ $0 != next.leader }).randomElement(using: &random)
        else { return }
        next.isr.removeAll { $0 == node }
        change(to: next)
    }

    /// Grants a proposal if nothing has changed since; a copy of it may come again.
    private mutating func answerQuestion() {
        guard let index = questions.indices.randomElement(using: &random) else { return }
        let question = questions[index]
        if Bool.random(using: &random) { questions.remove(at: index) }
        guard question.epoch.rawValue == state.epoch,
            Int(question.proposal.partitionEpoch) == log.count - 1
        else { return }
        var next = state
        next.isr = question.proposal.members.map(\.node.rawValue)
        change(to: next)
    }

    private mutating func collect(_ index: Int) {
        for case .proposeISR(let epoch, let proposal) in replicas[index].take() {
            questions.append((epoch, proposal))
            if questions.count > 5 { questions.removeFirst() }
        }
    }

    private mutating func check() throws -> String? {
        if isCompacted { return try checkWords() }
        for (index, replica) in replicas.enumerated() where replica.partition.isLeader {
            let isCurrent = replica.partition.leaderEpoch.rawValue == state.epoch
            guard replica.mark != marks[index] || isCurrent else { continue }
            marks[index] = replica.mark
            let told = try replica.bytes(upTo: replica.partition.highWatermark)
            guard told.starts(with: committed) || committed.starts(with: told) else {
                return "\(replica.node) has committed something else"
            }
            if told.count > committed.count { committed = told }
            let all = try replica.bytes()
            guard !isCurrent || all.starts(with: committed) else {
                return "\(replica.node) leads and lacks what was committed"
            }
        }
        return nil
    }

    /// Whoever is in sync may lead, and must know the last word on each key.
    private mutating func checkWords() throws -> String? {
        for replica in replicas where replica.partition.isLeader && replica.mark > committedEnd {
            let new = try replica.lastWords(below: replica.mark)
            words.merge(new.filter { $1.offset >= committedEnd }) { $1 }
            committedEnd = replica.mark
        }
        for replica in replicas where state.isr.contains(replica.node.rawValue) {
            let found = try replica.lastWords(below: committedEnd)
            for (key, word) in words where found[key] != word {
                // A deletion may be forgotten, with all that it deleted.
                guard word.isDeletion, found[key] == nil else {
                    return "\(replica.node) says \(String(describing: found[key])), not \(word)"
                }
            }
        }
        return nil
    }

    /// Everything arrives from now on: all replicas are in sync soon, with one log.
    mutating func heal() throws -> String? {
        (late, absent) = ([], nil)
        for _ in 0..<200 {
            for index in replicas.indices {
                try learn(index)
                try finishWrites(index)
                if case .follower(let leader) = replicas[index].partition.role {
                    try replicas[index].fetch(from: replicas[Int(leader.rawValue) - 1])
                }
                replicas[index].tick()
                collect(index)
            }
            pass(1)
            answerQuestion()
            if let violation = try check() { return violation }
        }
        guard state.isr.count == 3 else { return "in sync are only \(state.isr)" }
        guard !isCompacted else { return nil }
        let logs = try replicas.map { try $0.bytes() }
        guard logs[0] == logs[1], logs[1] == logs[2], logs[0] == committed else {
            return "the logs differ"
        }
        return nil
    }
}
