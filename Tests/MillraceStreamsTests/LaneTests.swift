import MillraceBase
import MillraceClientCore
import MillraceProtocol
import MillraceStreamCore
import MillraceStreams
import Synchronization
import Testing

struct LaneTests {
    static let partition = NamedPartition("in", 0)
    static let other = NamedPartition("in", 1)
    let cluster = FakeCluster()

    /// Counts each text.
    private func counts(lostRecords: LostRecords = .stop) throws -> Plan {
        let job = Job(name: "job")
        job.lostRecords = lostRecords
        job.topic("in", as: .string).keyBy { $0 }.countByKey().to(.topic("out", as: .json))
        return try Plan(job)
    }

    // MARK: lives

    @Test(arguments: [0, 2] as [Int16])
    func aNewLifeGoesOnFromTheLastCommitAtOnce(transactionVersion: Int16) throws {
        cluster.transactionVersion = transactionVersion
        cluster.write("a", count: 2)
        cluster.write("b")
        let first = LaneRun(cluster, try counts())
        first.pass(.seconds(1))
        #expect(try cluster.values(of: "out") == ["2", "1"])
        cluster.write("b")
        // It dies before its second commit is decided.
        first.pass(untilAsked: .endTxn)
        let second = LaneRun(cluster, try counts())
        second.pass(.milliseconds(300))
        #expect(try cluster.values(of: "out") == ["2", "1", "2"])
    }

    /// The leader of its state was replaced, but is cut off from the others, and answers.
    @Test func aNewLifeLoadsAllThatWasCommittedWhateverALeaderTells() throws {
        let state = NamedPartition("job.state", 0)
        cluster.write("a")
        let first = LaneRun(cluster, try counts())
        first.pass(.seconds(1))
        cluster.outdated[state] = cluster.logs[state]
        cluster.write("a")
        first.pass(.seconds(1))
        let second = LaneRun(cluster, try counts())
        second.pass(.seconds(9))
        #expect(try cluster.values(of: "out") == ["1", "2"])
        #expect(second.told == ["interrupted"], "another node may know the leader")
        cluster.outdated = [:]
        cluster.write("a")
        second.pass(.seconds(1))
        #expect(try cluster.values(of: "out") == ["1", "2", "3"])
    }

    @Test(arguments: [ApiKey.produce, .endTxn])
    func whoIsFencedCommitsNothingOfTheOldLife(stoodStillAt api: ApiKey) throws {
        let first = LaneRun(cluster, try counts())
        first.pass(.seconds(1))
        cluster.write("a", count: 2)
        first.pass(untilAsked: api)
        // Its process stands still, and another one gets the lane.
        let second = LaneRun(cluster, try counts())
        second.pass(.seconds(1))
        cluster.write("a")
        second.pass(.seconds(1))
        second.step(.revoked)
        #expect(second.told == ["released"])
        first.pass(.seconds(5))
        #expect(first.told == ["interrupted"])
        cluster.write("a")
        first.pass(.seconds(1))
        #expect(try cluster.values(of: "out") == ["2", "3", "4"])
    }

    @Test func aRevokedLaneWhoseCommitIsRefusedForGoodIsReleased() throws {
        cluster.refusals["out"] = .invalidRecord
        let run = LaneRun(cluster, try counts())
        run.pass(.seconds(1))
        cluster.write("a")
        run.pass(untilAsked: .produce)
        run.step(.revoked)
        #expect(run.told.isEmpty)
        run.pass(.seconds(1))
        #expect(run.told == ["stopped: INVALID_RECORD: out-0", "released"])
        #expect(run.lane.isIdle)
    }

    // MARK: foreachBatch

    /// A database that needs its time for each batch.
    private final class Database: Sendable {
        private let state = Mutex((ids: [BatchID](), elements: 0, worked: Duration.zero))
        private let pause: Duration

        init(pause: Duration = .zero) { self.pause = pause }

        var ids: [BatchID] { state.withLock { $0.ids } }
        var elements: Int { state.withLock { $0.elements } }

        func work() { state.withLock { $0.worked += pause } }

        func insert(_ batch: [String], _ id: BatchID) {
            work()
            state.withLock {
                $0.ids.append(id)
                $0.elements += batch.count
            }
        }

        /// How long it has worked since this was last asked.
        func takeWorked() -> Duration {
            state.withLock {
                let worked = $0.worked
                $0.worked = .zero
                return worked
            }
        }
    }

    /// Asks the database for each element, and gives it the batches.
    private func batches(for database: Database) throws -> Plan {
        let job = Job(name: "job")
        job.topic("in", as: .string).peek { _ in database.work() }
            .foreachBatch { database.insert($0, $1) }
        return try Plan(job)
    }

    /// What a function of the job needs is not taken from the time of the next transaction.
    @Test func whatTakesLongerThanATransactionMayIsDoneOnce() throws {
        let database = Database(pause: .seconds(25))
        let run = LaneRun(cluster, try batches(for: database))
        run.takeWorked = { database.takeWorked() }
        // When it ends, the next batch is due.
        cluster.pauses["job.state"] = .milliseconds(200)
        cluster.write("a")
        run.pass(.seconds(120))
        #expect(run.told.isEmpty)
        #expect(database.ids.count == 1)
    }

    /// Whatever it does at that moment, under steady load.
    @Test func aLaneThatIsHandedOverRepeatsNoBatch() throws {
        let database = Database()
        cluster.pauses["job.state"] = .milliseconds(30)
        for count in 0..<40 {
            let run = LaneRun(cluster, try batches(for: database))
            for _ in 0..<count {
                cluster.write("a")
                run.pass(.milliseconds(15))
            }
            run.step(.revoked)
            run.pass(.seconds(1))
            #expect(run.told == ["released"])
        }
        LaneRun(cluster, try batches(for: database)).pass(.seconds(1))
        #expect(Set(database.ids).count == database.ids.count)
        #expect(database.elements == (0..<40).reduce(0, +))
    }

    /// Whoever knows the ids of the last one would pass over its batches.
    @Test func aStateThatBeginsAnewHasOtherIDs() throws {
        let database = Database()
        for seed in [1, 2] as [UInt64] {
            cluster.logs = [:]
            cluster.write("a")
            LaneRun(cluster, try batches(for: database), seed: seed).pass(.seconds(1))
        }
        #expect(database.ids.map(\.number) == [1, 1])
        #expect(Set(database.ids.map(\.description)).count == 2)
    }

    /// A record of the lane's state: what an operator keeps.
    private func kept(
        _ value: [UInt8], in state: String, under own: [UInt8] = []
    ) -> ProducerRecord {
        // That it is an operator's; the state's name; no slice; the operator's own key.
        var key: [UInt8] = [0, 0, UInt8(state.utf8.count)]
        key += Array(state.utf8)
        key += [UInt8](repeating: 0, count: 8)
        key += own
        return ProducerRecord(topic: "job.state", partition: 0, key: key, value: value)
    }

    /// The number of the last batch, as all versions have it.
    private func lastBatch(_ number: UInt8) -> ProducerRecord {
        kept(
            [0, 0, 0, 0, 0, 0, 0, number], in: "in.foreachBatch",
            under: [UInt8](repeating: 0xFF, count: 8))
    }

    @Test func anOlderVersionCanGoOnWithTheBatchesForAWhile() throws {
        let database = Database()
        cluster.write("a")
        let first = LaneRun(cluster, try batches(for: database))
        first.pass(.seconds(1))
        first.step(.revoked)
        let mark = lastBatch(1)
        let written = try cluster.records(of: "job.state").last { $0.key == mark.key }
        #expect(written?.value == mark.value)
        // It knows of no origin.
        cluster.write([lastBatch(7)])
        cluster.write("a")
        LaneRun(cluster, try batches(for: database), seed: 2).pass(.seconds(1))
        #expect(database.ids.map(\.number) == [1, 8])
        #expect(database.ids.first?.origin != nil)
        #expect(Set(database.ids.map(\.origin)).count == 1)
    }

    @Test func aStateOfAnOlderVersionKeepsItsIDs() throws {
        cluster.write([lastBatch(7)])
        let database = Database()
        for _ in 0..<2 {
            cluster.write("a")
            let run = LaneRun(cluster, try batches(for: database))
            run.pass(.seconds(1))
            run.step(.revoked)
        }
        #expect(database.ids.map(\.description) == ["0-8", "0-9"])
    }

    // MARK: what stops a lane

    /// Counts each number, and refuses what is none.
    private func numbers(
        badRecords: BadRecords = .stop, lostRecords: LostRecords = .stop
    ) throws -> Plan {
        let job = Job(name: "job")
        (job.badRecords, job.lostRecords) = (badRecords, lostRecords)
        job.topic("in", as: .json(Int.self)).keyBy { $0 }.countByKey()
            .to(.topic("out", as: .json))
        return try Plan(job)
    }

    @Test func aLaneThatHasStoppedIsTriedAgainAfterPausesThatGrow() throws {
        cluster.refusals["out"] = .invalidRecord
        cluster.write("a")
        let run = LaneRun(cluster, try counts())
        run.pass(.seconds(1))
        #expect(run.stops.count == 1 && !cluster.hasOpenTransaction)
        run.pass(.seconds(3600))
        let pauses = zip(run.stops, run.stops.dropFirst()).map { ($1 - $0) / .seconds(1) }
        #expect(pauses.count > 9)
        // Each is a fifth longer or shorter.
        for (pause, goal) in zip(pauses, [5.0, 10, 20, 40, 80, 160, 300, 300, 300]) {
            #expect(abs(pause / goal - 1) < 0.25, "\(pauses)")
        }
        #expect(run.lane.status(at: Timestamp(0)).stoppedBy == "INVALID_RECORD: out-0")

        // Somebody mends it, and breaks it again.
        cluster.refusals = [:]
        run.pass(.seconds(400))
        #expect(run.lane.status(at: Timestamp(0)).stoppedBy == nil)
        #expect(try cluster.values(of: "out") == ["1"])
        cluster.refusals["out"] = .invalidRecord
        cluster.write("a")
        let before = run.stops.count
        run.pass(.seconds(10))
        #expect(run.stops.count == before + 2)
    }

    @Test func aBadRecordIsNamedAndAnotherBuildPutsItAside() throws {
        let run = LaneRun(cluster, try numbers())
        cluster.write("1")
        run.pass(.seconds(1))
        cluster.write("x")
        cluster.write("1")
        run.pass(.seconds(2))
        let status = run.lane.status(at: Timestamp(0))
        let cause = try #require(status.stoppedBy)
        #expect(cause.hasPrefix("topic failed on the record at offset 1 of in-0: "))
        #expect(
            cause.hasSuffix("; set job.badRecords = .deadLetter to send it to the errors topic"))
        #expect(status.sources.first?.position == 1 && status.lag == 2)
        #expect(try LaneStatus.read(status.json) == status)
        run.step(.revoked)
        let next = LaneRun(cluster, try numbers(badRecords: .deadLetter))
        next.pass(.seconds(2))
        #expect(next.told.isEmpty)
        #expect(try cluster.values(of: "out") == ["1", "2"])
        #expect(try cluster.values(of: "job.errors") == ["x"])
    }

    @Test func aLaneIsWellOnceItsBadRecordIsDeletedThoughNothingFollows() throws {
        let run = LaneRun(cluster, try numbers(lostRecords: .skip))
        cluster.write("1")
        run.pass(.seconds(1))
        cluster.write("x")
        run.pass(.seconds(2))
        #expect(run.stops.count == 1)
        cluster.logs[Self.partition]?.start = 2
        // It waits for no pause.
        run.step(.granted)
        run.pass(.seconds(2))
        #expect(run.stops.count == 1 && run.told.last == "lost 1 of in-0")
        let status = run.lane.status(at: Timestamp(0))
        #expect(status.stoppedBy == nil)
        // What older versions write has no such field.
        #expect(try !String(decoding: status.json, as: UTF8.self).contains("stoppedBy"))
        #expect(try LaneStatus.read(status.json) == status)
    }

    /// Any process may have written it, and `/metrics` shows it.
    @Test func aStatusWithNumbersThatCannotBeHasALag() throws {
        var status = LaneRun(cluster, try counts()).lane.status(at: Timestamp(0))
        #expect(status.sources.count == 2 && status.lag == 0)
        for source in status.sources.indices {
            (status.sources[source].position, status.sources[source].end) = (.min, .max)
        }
        #expect(status.lag == .max)
        status.sources[0].end = .min
        status.sources[1].position = .max
        #expect(status.lag == 0)
    }

    // MARK: topics that change

    @Test func recordsThatAreGoneStopTheLane() throws {
        let run = LaneRun(cluster, try counts())
        cluster.write("a", count: 2)
        run.pass(.seconds(1))
        cluster.write("a", count: 8)
        cluster.logs[Self.partition]?.start = 5
        run.pass(.seconds(1))
        #expect(
            run.told == [
                "stopped: records of in-0 were deleted before the job read them; set "
                    + "job.lostRecords = .skip to continue without them"
            ])
        #expect(try cluster.values(of: "out") == ["2"])
    }

    @Test func recordsThatAreGoneArePassedOverAndCountedOnce() throws {
        let run = LaneRun(cluster, try counts(lostRecords: .skip))
        cluster.write("a", count: 2)
        run.pass(.seconds(1))
        cluster.write("a", count: 8)
        cluster.logs[Self.partition]?.start = 5
        run.pass(untilAsked: .listOffsets)
        run.pass(.milliseconds(10))
        #expect(run.told == ["lost 3 of in-0"])
        // More of them go while its next fetch waits for that of the other partition.
        cluster.logs[Self.partition]?.start = 7
        run.pass(.seconds(2))
        #expect(run.told == ["lost 3 of in-0", "lost 2 of in-0"])
        #expect(run.lane.status(at: Timestamp(0)).lostRecords == 5)
        #expect(try cluster.values(of: "out") == ["2", "5"])
    }

    /// Its first record stopped it, and nothing of the partition was ever read.
    @Test func recordsThatAreGoneBeforeAnyWasReadAreMissed() throws {
        cluster.write("x")
        cluster.write("1", count: 9)
        let first = LaneRun(cluster, try numbers())
        first.pass(.seconds(1))
        #expect(first.stops.count == 1)
        first.step(.revoked)
        cluster.logs[Self.partition]?.start = 5
        let second = LaneRun(cluster, try numbers())
        second.pass(.seconds(1))
        #expect(second.told.count == 1)
        #expect(second.told.first?.contains("were deleted before the job read them") == true)
        #expect(try cluster.values(of: "out").isEmpty)
    }

    /// What a window's end makes may be more than is written in ten seconds.
    @Test func aBatchThatTakesLongGetsMoreTime() throws {
        let run = LaneRun(cluster, try counts())
        run.pass(.seconds(1))
        for count in 1...2 {
            cluster.pauses["out"] = .seconds(25)
            cluster.write("a")
            run.pass(.seconds(120))
            #expect(try cluster.values(of: "out").last == "\(count)")
            // Small ones in between make the time no shorter for a life that has it.
            cluster.pauses = [:]
            for _ in 0..<9 { run.pass(.seconds(1)) }
        }
        #expect(run.told == ["interrupted", "interrupted"])
    }

    /// The leader of its input was replaced, but is cut off from the others, and answers.
    @Test(arguments: [LostRecords.skip, .stop])
    func whatALeaderLacksIsNotReadAnew(lostRecords: LostRecords) throws {
        cluster.write("a", count: 2)
        let outdated = cluster.logs[Self.partition]
        cluster.write("a")
        let run = LaneRun(cluster, try counts(lostRecords: lostRecords))
        run.pass(.seconds(1))
        cluster.outdated[Self.partition] = outdated
        run.pass(.seconds(1))
        #expect(!run.told.isEmpty && run.told.allSatisfy { $0 == "interrupted" })
        cluster.outdated = [:]
        cluster.write("a")
        run.pass(.seconds(2))
        #expect(try cluster.values(of: "out") == ["3", "4"])
    }

    @Test func aLaneStopsOnceItIsClearThatWhatItHasReadIsLost() throws {
        cluster.write("a", count: 2)
        let shorter = cluster.logs[Self.partition]
        cluster.write("a")
        let run = LaneRun(cluster, try counts())
        run.pass(.seconds(1))
        cluster.logs[Self.partition] = shorter
        run.pass(.seconds(60))
        #expect(
            run.lane.status(at: Timestamp(0)).stoppedBy
                == "cannot read in-0: the leader's log of in-0 ends before the job's position")
    }

    @Test(arguments: ["second", nil])
    func aTopicThatWasMadeAnewIsReadFromItsBeginningIfItHasAnID(id: String?) throws {
        cluster.write("a", count: 2)
        LaneRun(cluster, try counts(), topicIDs: ["in": "first"]).pass(.seconds(1))
        cluster.logs[Self.partition] = nil
        cluster.write("a", count: 3)
        let run = LaneRun(cluster, try counts(), topicIDs: id.map { ["in": $0] } ?? [:])
        run.pass(.seconds(1))
        #expect(run.told == (id == nil ? [] : ["renewed in-0", "renewed in-1"]))
        #expect(try cluster.values(of: "out") == ["2", id == nil ? "3" : "5"])
    }

    /// It may have more records than the old one had, or fewer.
    @Test(arguments: [1, 5])
    func nothingOfANewTopicIsReadFromTheOldOnesPosition(count: Int) throws {
        let ids = [Uuid(high: 1, low: 1), Uuid(high: 2, low: 2)]
        cluster.topicIDs["in"] = ids[0]
        cluster.write("a", count: 3)
        let old = LaneRun(cluster, try counts(), topicIDs: ["in": "\(ids[0])"])
        old.pass(.seconds(1))
        cluster.logs[Self.partition] = nil
        cluster.topicIDs["in"] = ids[1]
        cluster.write("a", count: count)
        old.pass(.seconds(2))
        #expect(old.told.count == 1)
        #expect(old.told.last?.hasSuffix(": the topic was deleted and recreated") == true)
        old.step(.revoked)
        let new = LaneRun(cluster, try counts(), topicIDs: ["in": "\(ids[1])"])
        new.pass(.seconds(1))
        #expect(new.told == ["renewed in-0", "renewed in-1"])
        #expect(try cluster.values(of: "out") == ["3", "\(3 + count)"])
    }

    // MARK: windows

    /// It closes windows, and what the change log says of them stays as it was.
    @Test func windowsThatAnOlderVersionHasClosedDoNotComeAgain() throws {
        let job = Job(name: "job")
        job.topic("in", as: .string).keyBy { $0 }
            .window(.sliding(.minutes(2), every: .minutes(1))).countByKey(name: "counts")
            .to(.topic("out", as: .json))
        let plan = try Plan(job)
        for minute in 0...3 as ClosedRange<Int64> {
            cluster.write("a", minute: minute)
            cluster.write("a", to: 1, minute: minute)
        }
        let first = LaneRun(cluster, plan)
        first.pass(.seconds(1))
        first.step(.revoked)
        #expect(try cluster.values(of: "out") == ["2", "4", "4"])
        let closed = #"{"last":1,"lateness":0}"#
        cluster.write([kept(Array(closed.utf8), in: "counts/closed")])
        cluster.write("a", minute: 4)
        cluster.write("a", to: 1, minute: 4)
        LaneRun(cluster, plan).pass(.seconds(1))
        #expect(try cluster.values(of: "out") == ["2", "4", "4", "4"])
    }

    // MARK: silence

    /// Counts each text by the minute.
    private func minutes(of topics: String...) throws -> Plan {
        let job = Job(name: "job")
        for topic in topics {
            job.topic(topic, as: .string).keyBy { $0 }.window(.tumbling(.minutes(1))).countByKey()
                .to(.topic(topic == "in" ? "out" : "\(topic)-out", as: .json))
        }
        return try Plan(job)
    }

    /// Each second the first partition has a record that is a minute later than the one before.
    private func pass(_ seconds: Int, _ run: LaneRun) {
        for _ in 0..<seconds {
            cluster.write("a", minute: cluster.logs[Self.partition]?.end ?? 0)
            run.pass(.seconds(1))
        }
    }

    @Test func aPartitionThatIsEmptyForLongIsNotWaitedFor() throws {
        let run = LaneRun(cluster, try minutes(of: "in"))
        pass(29, run)
        #expect(try cluster.values(of: "out").isEmpty)
        pass(3, run)
        #expect(try !cluster.values(of: "out").isEmpty)
    }

    /// Counts by the minute that a record names; what is below zero never comes to the clock.
    private func filteredMinutes() throws -> Plan {
        let job = Job(name: "job")
        job.topic("in", as: .json(Int.self)).filter { $0 >= 0 }
            .eventTime { Timestamp(Int64($0) * 60_000) }
            .keyBy { _ in 0 }.window(.tumbling(.minutes(1))).countByKey()
            .to(.topic("out", as: .json))
        return try Plan(job)
    }

    /// It has records all the time, and none of them comes to the clock.
    @Test func aPartitionOfWhichAFilterLeavesNothingIsNotWaitedFor() throws {
        let run = LaneRun(cluster, try filteredMinutes())
        for minute in 0..<36 {
            if minute == 29 { #expect(try cluster.values(of: "out").isEmpty) }
            cluster.write("\(minute)")
            cluster.write("-1", to: 1)
            run.pass(.seconds(1))
        }
        #expect(try cluster.values(of: "out").count > 25)
        // What it has then is waited for again.
        cluster.write("36", to: 1)
        run.pass(.seconds(1))
        let before = try cluster.values(of: "out").count
        cluster.write("50")
        run.pass(.seconds(1))
        #expect(try cluster.values(of: "out").count == before + 1)
        #expect(run.lane.task.counts.late == 0)
    }

    /// All are silent between the bursts.
    @Test func whatComesInBurstsIsNotHeldUpByAFilter() throws {
        let run = LaneRun(cluster, try filteredMinutes())
        for burst in 0..<12 {
            cluster.write("\(burst * 2)")
            run.pass(.milliseconds(300))
            cluster.write("\(burst * 2 + 1)")
            for _ in 0..<40 {
                cluster.write("-1", to: 1)
                run.pass(.seconds(1))
            }
        }
        #expect(try cluster.values(of: "out").count > 15)
    }

    /// What a filter dropped before the silence says nothing of what comes after it.
    @Test func afterASilenceAPartitionIsWaitedForThoughItsLastRecordWasDropped() throws {
        let run = LaneRun(cluster, try filteredMinutes())
        cluster.write("0")
        cluster.write("-1", to: 1)
        run.pass(.seconds(40))
        for minute in 10...12 {
            cluster.write("\(minute)")
            run.pass(.seconds(1))
        }
        cluster.write("5", to: 1)
        run.pass(.seconds(1))
        #expect(run.lane.task.counts.late == 0)
    }

    /// Whatever stops it there, the other lanes must not go on without what was on time.
    @Test func otherLanesHearOfTheEndOfASilenceBeforeItCounts() throws {
        cluster.lanes = 2
        let run = LaneRun(cluster, try minutes(of: "in"))
        cluster.write("a")
        run.pass(.seconds(40))
        let shuffle = NamedPartition("job.shuffle", 1)
        let before = cluster.logs[shuffle]?.end ?? 0
        #expect(before > 0)
        cluster.write("b", minute: 1)
        run.pass(untilAsked: .endTxn)
        #expect(run.lane.task.counts.recordsIn == 1)
        run.pass(.seconds(1))
        #expect((cluster.logs[shuffle]?.end ?? 0) > before)
    }

    /// A job that was away for an hour does not know who is silent.
    @Test func anOldSilenceIsDoubted() throws {
        let first = LaneRun(cluster, try minutes(of: "in"))
        cluster.write("a")
        first.pass(.seconds(40))
        first.step(.revoked)
        for (away, isDoubted) in [(Duration.seconds(1), false), (.seconds(3600), true)] {
            cluster.now = cluster.now + away
            let next = LaneRun(cluster, try minutes(of: "in"))
            next.pass(.milliseconds(200))
            #expect(next.lane.task.isAwaiting == isDoubted)
            next.step(.revoked)
        }
    }

    @Test func aTopicThatIsEmptyForLongHoldsUpNoOther() throws {
        let run = LaneRun(cluster, try minutes(of: "in", "rare"))
        pass(45, run)
        #expect(try cluster.values(of: "out").count > 40)
    }

    /// What producers could not write meanwhile is still to come.
    @Test func anOutageIsNoSilence() throws {
        let run = LaneRun(cluster, try minutes(of: "in"))
        pass(5, run)
        cluster.isReachable = false
        run.pass(.seconds(60))
        cluster.isReachable = true
        cluster.write("a", minute: 100)
        run.pass(.seconds(5))
        cluster.write("b", to: 1, minute: 99)
        run.pass(.seconds(2))
        #expect(run.lane.task.counts.late == 0)
        #expect(try cluster.values(of: "out").count == 5)
    }

    /// A function of the job takes long, or the process stands still. The answer that waits for it
    /// knows nothing of what comes meanwhile.
    @Test(arguments: [false, true])
    func whatCameWhileALaneStoodStillIsNotLate(isFiltered: Bool) throws {
        let plan = try isFiltered ? filteredMinutes() : minutes(of: "in")
        let run = LaneRun(cluster, plan)
        cluster.write("0")
        cluster.write("-1", to: 1)
        run.pass(.seconds(5))
        cluster.write("10", minute: 10)
        cluster.now = cluster.now + .seconds(40)
        run.pass(.zero)
        cluster.write("5", to: 1, minute: 5)
        run.pass(.seconds(1))
        #expect(run.lane.task.counts.recordsIn == 4)
        #expect(run.lane.task.counts.late == 0)
    }

    @Test func aPartitionThatStaysEmptyIsNotWaitedForThoughTheLaneOftenStandsStill() throws {
        let run = LaneRun(cluster, try minutes(of: "in"))
        run.pass(.seconds(1))
        for minute: Int64 in 0..<3 {
            cluster.write("a", minute: minute)
            cluster.now = cluster.now + .seconds(40)
            run.pass(.seconds(1))
        }
        #expect(try cluster.values(of: "out") == ["1", "1"])
    }

    /// Lane 1 tells that it has long had nothing.
    private func silence(in plan: Plan) throws -> ProducerRecord {
        let window = plan.nodes.first { $0.shuffled != nil }
        let node = try #require(window)
        let label = Array(plan.label(of: node.id).utf8)
        // That it is a time; the operator's label; the lane.
        var key: [UInt8] = [3, 0, UInt8(label.count)]
        key += label
        key += [0, 0, 0, 0, 0, 0, 0, 1]
        let time = withUnsafeBytes(of: (Int64.max - 1).bigEndian) { Array($0) }
        return ProducerRecord(topic: "job.shuffle", partition: 0, key: key, value: time)
    }

    /// What a function of the job needs is not taken from the time that other lanes have.
    @Test func otherLanesAreAwaitedThoughAFunctionTakesLong() throws {
        cluster.lanes = 2
        let plan = try minutes(of: "in")
        try cluster.write([silence(in: plan)])
        cluster.write("a")
        let first = LaneRun(cluster, plan)
        first.pass(.seconds(40))
        first.step(.revoked)
        cluster.now = cluster.now + .seconds(3600)
        let next = LaneRun(cluster, plan)
        let lane = next.lane
        var work = Duration.seconds(40)
        next.takeWorked = {
            guard lane.task.isAwaiting else { return .zero }
            defer { work = .zero }
            return work
        }
        next.pass(.seconds(60))
        #expect(work == .zero)
        #expect(lane.task.isAwaiting)
        next.pass(.seconds(15))
        #expect(!lane.task.isAwaiting)
    }

    @Test func aPartitionWithAnOpenTransactionIsNotSilent() throws {
        let run = LaneRun(cluster, try minutes(of: "in"))
        cluster.logs[Self.other] = FakeCluster.Log(undecided: 1)
        pass(40, run)
        #expect(try cluster.values(of: "out").isEmpty)
        // It is aborted.
        cluster.logs[Self.other]?.undecided = 0
        pass(32, run)
        #expect(try !cluster.values(of: "out").isEmpty)
        // Another one begins after the silence, and takes its time.
        cluster.logs[Self.other]?.undecided = 1
        pass(10, run)
        cluster.logs[Self.other]?.undecided = 0
        cluster.write("b", to: 1, minute: 73)
        pass(2, run)
        #expect(run.lane.task.counts.late == 0)
    }

    @Test func afterTheSilenceOfAllEachPartitionIsWaitedFor() throws {
        cluster.write("a")
        cluster.write("b", to: 1)
        let run = LaneRun(cluster, try minutes(of: "in"))
        run.pass(.seconds(40))
        cluster.write("c", to: 1, minute: 10)
        run.pass(.seconds(5))
        cluster.write("d", minute: 5)
        run.pass(.seconds(5))
        #expect(run.lane.task.counts.late == 0)
        #expect(try cluster.values(of: "out") == ["1", "1"])
    }

    @Test func afterTheSilenceOfAllAPartitionThatStaysEmptyIsNotWaitedForLong() throws {
        cluster.write("a")
        cluster.write("b", to: 1)
        let run = LaneRun(cluster, try minutes(of: "in"))
        run.pass(.seconds(40))
        cluster.write("c", to: 1, minute: 10)
        run.pass(.seconds(29))
        #expect(try cluster.values(of: "out").isEmpty)
        run.pass(.seconds(3))
        #expect(try cluster.values(of: "out") == ["1", "1"])
    }
}
