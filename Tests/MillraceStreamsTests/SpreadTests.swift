import MillraceStreamCore
import MillraceStreams
import Testing

private final class EmptyBody: HeldBytes {
    var bytes: Bytes { Bytes(start: nil, count: 0) }
}

/// A driver with the id 1 and an executor with the id 2, in one attempt.
private struct Processes {
    var all: [RunID: ExchangeEndpoint] = [:]
    var attempt = AttemptID(driver: 1, number: 0)

    init() {
        add(1, isDriver: true)
        add(2, isDriver: false)
        tick([1, 2], times: 2)
        open(in: 1)
    }

    mutating func add(_ id: RunID, isDriver: Bool, python: String = "3.12") {
        let heartbeat = ProcessHeartbeat(
            isDriver: isDriver, worker: "w\(id)", name: "p\(id)",
            build: ProcessHeartbeat.Build(millrace: "1", python: python, bundle: "b"))
        let others = all.keys.sorted()
        all[id] = ExchangeEndpoint(ProcessRoster(id: id, heartbeat))
        for other in others {
            connect(id, to: other)
            connect(other, to: id)
        }
    }

    mutating func connect(_ sender: RunID, to receiver: RunID) {
        let number = all[sender]?.nextConnection ?? 0
        all[sender]?.didConnect(number, to: receiver)
        #expect(all[receiver]?.accept(number, from: sender) == true)
    }

    mutating func open(in driver: RunID) {
        attempt = all[driver]?.open(with: [2]) ?? attempt
        all[2]?.deliver(ExchangeMessage(.prepare, EmptyBody()), of: attempt, from: driver)
    }

    /// Lets some processes send a heartbeat, which all read.
    mutating func tick(_ senders: [RunID], times: Int64 = 1) {
        for _ in 0..<times {
            for sender in senders { publish(all[sender]?.makeHeartbeat(isTick: true)) }
        }
    }

    mutating func publish(_ record: (ExchangeEndpoint.Envelope, ProcessHeartbeat)?) {
        guard let (envelope, heartbeat) = record else { return }
        for id in all.keys.sorted() { all[id]?.note(heartbeat, in: envelope) }
    }

    /// Why the attempt has ended in a process.
    func loss(in id: RunID) -> String? {
        guard case .lost(let cause)? = all[id]?.ending(of: attempt) else { return nil }
        return cause.description
    }
}

@Suite struct SpreadTests {
    @Test func silentProcessIsRemovedAfterTheTimeout() {
        var job = Processes()
        job.tick([1], times: ProcessRoster.timeoutTicks)
        #expect(job.all[1]?.roster.executors.map(\.id) == [2] && job.loss(in: 1) == nil)
        job.tick([1])
        #expect(job.all[1]?.roster.executors == [])
        #expect(job.loss(in: 1) == "the process on worker w2 does not respond")
    }

    @Test func heartbeatsThatWaitedForALeaderRemoveNoProcess() {
        var job = Processes()
        let waiting = (0..<30).map { _ in job.all[1]?.makeHeartbeat(isTick: true) }
        for heartbeat in waiting { job.publish(heartbeat) }
        #expect(job.loss(in: 1) == nil)
    }

    @Test func frozenDriverLearnsThatItsAttemptHasEnded() {
        var job = Processes()
        job.tick([2], times: ProcessRoster.timeoutTicks + 2)
        #expect(job.loss(in: 2) == "the process on worker w1 does not respond")
        #expect(job.loss(in: 1) == "the process on worker w2 has timed out waiting for the driver")
    }

    @Test func timeoutOfTheOldDriverKeepsTheAttemptOfTheNewOne() {
        var job = Processes()
        job.add(3, isDriver: true)
        job.tick([3, 2], times: 2)
        job.open(in: 3)
        job.tick([3, 2], times: 2 * ProcessRoster.timeoutTicks)
        #expect(job.all[2]?.roster[1] == nil)
        #expect(job.loss(in: 3) == nil && job.loss(in: 2) == nil)
    }

    @Test func attemptOfADriverThatIsGoneEndsAtOnce() {
        var job = Processes()
        job.tick([2], times: ProcessRoster.timeoutTicks + 2)
        job.open(in: 1)
        #expect(job.loss(in: 2) == "the driver does not respond")
    }

    @Test func executorWithAnotherVersionIsNamedAndGetsNoLanes() {
        var job = Processes()
        job.add(3, isDriver: false, python: "3.13")
        job.tick([1, 3], times: 2)
        #expect(job.all[1]?.roster.executors.map(\.worker) == ["w2"])
        #expect(job.all[1]?.roster.refusals.map(\.worker) == ["w3"])
    }

    @Test func replayedHeartbeatIsDroppedAndCounted() {
        var job = Processes()
        let record = job.all[2]?.makeHeartbeat(isTick: true)
        for _ in 0..<2 { job.publish(record) }
        #expect(job.all[1]?.roster.droppedCount == 1 && job.loss(in: 1) == nil)
    }

    @Test func lostConnectionEndsTheAttemptInBothProcesses() {
        var job = Processes()
        job.all[1]?.didFail(to: 2, "timed out")
        #expect(job.loss(in: 1) == "the connection to worker w2 was lost (timed out)")
        #expect(job.loss(in: 2) == nil && job.all[1]?.roster.executors == [])

        job.connect(1, to: 2)
        #expect(job.loss(in: 2) == "the connection from worker w1 was lost (it was replaced)")
        #expect(job.all[2]?.isOpen(1, from: 1) == false)
        #expect(job.all[2]?.accept(1, from: 1) == false)
        job.tick([2])
        #expect(job.all[1]?.roster.executors.map(\.id) == [2])
    }

    @Test func executorThatOthersCannotReachIsLeftOutAndNamed() {
        var job = Processes()
        for id in [3, 4] as [RunID] { job.add(id, isDriver: false) }
        job.tick([1, 2, 3, 4], times: 2)
        #expect(job.all[1]?.roster.executors.map(\.id) == [2, 3, 4])

        for id in [3, 4] as [RunID] { job.all[id]?.didFail(to: 2, "timed out") }
        job.tick([1, 2, 3, 4], times: ProcessRoster.timeoutTicks)
        #expect(job.all[1]?.roster.executors.map(\.id) == [3, 4])
        #expect(job.all[1]?.roster.blocked.isEmpty == true)
        job.tick([1, 2, 3, 4], times: 4)
        let pairs = job.all[1]?.roster.blocked.map {
            "\($0.from.worker) \($0.to.worker) \($0.cause)"
        }
        #expect(pairs == ["w3 w2 timed out", "w4 w2 timed out"])
    }

    // MARK: Layouts

    private func layout(lanes: Int, copies: [[Int64]]) -> LaneLayout {
        var job = Processes()
        let ids = copies.indices.map { RunID(10 + $0) }
        for id in ids { job.add(id, isDriver: false) }
        let processes = ids.compactMap { job.all[$0]?.roster.process }
        return LaneLayout(lanes: lanes, processes: processes, copies: copies, standbys: 1)
    }

    @Test(arguments: [4, 7, 16], 1...4)
    func lanesAreBalancedEvenIfOneProcessHasAllCopies(lanes: Int, processes: Int) {
        let copies = (1...processes).map {
            [Int64](repeating: $0 == processes ? 9 : 0, count: lanes)
        }
        let found = layout(lanes: lanes, copies: copies)
        let extras = (0..<processes).map { found.lanes(of: $0).count - lanes / processes }
        #expect(found.owners[0] == 0 && Set(extras).isSubset(of: [0, 1]), "\(found.owners)")
    }

    /// The owner's copy has the offset 100.
    @Test(arguments: [8, 12, 16], [90, 100, 102] as [Int64])
    func lanesOfADeadOwnerGoToTheirStandbys(lanes: Int, standbyOffset: Int64) {
        let empty = [Int64](repeating: 0, count: lanes)
        let before = layout(lanes: lanes, copies: [empty, empty, empty, empty])
        for dead in 1...3 {
            let copies = (0...3).filter { $0 != dead }.map { process in
                var offsets = empty
                for lane in before.followed(by: process) { offsets[Int(lane)] = standbyOffset }
                for lane in before.lanes(of: process) { offsets[Int(lane)] = 100 }
                return offsets
            }
            let owners = layout(lanes: lanes, copies: copies).owners
            let withoutCopy = owners.indices.filter { copies[owners[$0]][$0] == 0 }
            #expect(withoutCopy.isEmpty, "without process \(dead): \(owners)")
        }
    }
}
