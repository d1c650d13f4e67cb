import Millrace
import MillraceBase
import MillraceClientCore
import MillraceRecords
import MillraceStreamCore
import MillraceStreams
import MillraceTestKit
import Synchronization
import Testing

private struct Tick: Codable, Hashable {
    var key = "a"
    var time: Int64
    var number = 0
}

/// A process made of closures, whose state is a number.
private struct Script: KeyedProcess {
    typealias Context = ProcessContext<String>

    let notes = ListState<Int>("notes")
    var onElement: @Sendable (Tick, inout Int?, Context) throws -> Void
    var onTimer: @Sendable (inout Int?, Context) throws -> Void = { _, _ in }

    func process(_ tick: Tick, key: String, state: inout Int?, context: Context) throws {
        try onElement(tick, &state, context)
    }

    func timer(key: String, state: inout Int?, context: Context) throws {
        try onTimer(&state, context)
    }
}

private struct Refused: Error {}

private func ticks(in job: Job) -> KeyedStream<String, Tick> {
    job.topic("in", as: .json(Tick.self)).eventTime { Timestamp($0.time) }.keyBy(\.key)
}

private func start(
    _ script: Script, order: ProcessOrder = .arrival, badRecords: BadRecords = .stop,
    setup: Setup = Setup(lanes: 2, isOnDisk: false)
) throws -> LocalRun {
    try LocalRun.start(setup, partitions: 1) { job in
        job.badRecords = badRecords
        ticks(in: job).process(script, order: order).to(.topic("out", as: .string))
    }
}

extension LocalRun {
    fileprivate func send(_ ticks: [Tick], partition: Int32 = 0) throws {
        try feed("in", ticks.map { try .json($0, topic: "in", partition: partition) })
    }
}

/// The text of the error that `body` throws.
private func failure(_ body: () throws -> Void) -> String {
    do { try body() } catch { return "\(error)" }
    return "no error"
}

struct ProcessTimerTests {
    /// Sets a timer that repeats every 10 ms, `count` times.
    private func repeating(_ count: Int, clock: TimeDomain = .eventTime) -> Script {
        Script { _, state, context in
            guard state == nil else { return }
            state = 0
            let now = clock == .eventTime ? context.time : context.processingTime
            context.setTimer(at: now + .milliseconds(10), clock: clock)
        } onTimer: { state, context in
            state = (state ?? 0) + 1
            context.emit("\(context.time.rawValue)")
            guard state != count else { return state = nil }
            context.setTimer(at: context.time + .milliseconds(10), clock: clock)
        }
    }

    @Test func eventTimeTimerFiresWhenWatermarkIsAboveIt() throws {
        let run = try start(repeating(1))
        try run.send([Tick(time: 0), Tick(time: 10)])
        try run.commit()
        #expect(run.values(of: "out") == [])
        try run.send([Tick(time: 11)])
        try run.commit()
        #expect(run.records(of: "out").map(\.timestamp) == [Timestamp(10)])
    }

    @Test func finiteChainCompletesAtEndOfInput() throws {
        let run = try start(repeating(50))
        try run.send([Tick(time: 0)])
        try run.endTime()
        #expect(run.values(of: "out") == (1...50).map { "\($0 * 10)" })
        #expect(run.warnings == [] && run.storedEntries == [:])
    }

    @Test(arguments: [ProcessOrder.arrival, .eventTime])
    func endlessChainStopsAfterLastElement(order: ProcessOrder) throws {
        let run = try start(repeating(.max), order: order)
        try run.send([Tick(time: 0), Tick(time: 3000)])
        try run.endTime()
        #expect(run.values(of: "out") == (1...400).map { "\($0 * 10)" })
        #expect(run.warnings.contains { $0.contains("stopped at the end of the input") })
        #expect(run.storedEntries == ["in.process": 1])
    }

    @Test func timerThatSetsItsOwnTimeIsAnError() throws {
        let run = try start(
            Script { _, _, context in
                context.setTimer(at: context.time)
            } onTimer: { _, context in
                context.setTimer(at: context.time)
            })
        try run.send([Tick(time: 0), Tick(time: 1)])
        #expect(failure { try run.commit() }.contains("choose a time after context.time"))
    }

    @Test func timersThatSetEachOtherInThePastWaitForTheClock() throws {
        let run = try start(
            Script { _, _, context in
                context.setTimer(at: Timestamp(0))
            } onTimer: { _, context in
                guard context.timerClock == .processingTime else {
                    return context.setTimer(at: Timestamp(0), clock: .processingTime)
                }
                context.emit("\(context.processingTime.rawValue)")
                context.setTimer(at: Timestamp(0))
            })
        try run.send([Tick(time: 5)])
        try run.advance(by: .milliseconds(3))
        #expect(run.values(of: "out") == ["1", "2", "3"])
    }

    @Test(arguments: [false, true])
    func overdueTimersFireAfterRestart(isOnDisk: Bool) throws {
        let setup = Setup(lanes: 1, isOnDisk: isOnDisk)
        let run = try start(repeating(3, clock: .processingTime), setup: setup)
        try run.send([Tick(time: 0)])
        try run.commit()
        #expect(run.tasks[0].wakeTime == 10)
        try run.restart()
        run.tasks[0].setWallTime(Timestamp(25))
        #expect(run.tasks[0].wantsCommit)
        try run.commit()
        #expect(run.values(of: "out") == ["10", "20"])
        #expect(run.tasks[0].wakeTime == 30)
    }

    @Test(arguments: [TimeDomain.eventTime, .processingTime], [false, true])
    func timerStormIsSpreadOverTransactions(clock: TimeDomain, isOnDisk: Bool) throws {
        let result = String(repeating: "x", count: 500_000)
        let script = Script { tick, _, context in
            context.setTimer(at: Timestamp(10), clock: clock)
        } onTimer: { _, context in
            context.emit(result)
        }
        let run = try start(script, setup: Setup(lanes: 1, isOnDisk: isOnDisk))
        try run.send((0..<70).map { Tick(key: "\($0)", time: 0) })
        try run.commit()
        try run.send([Tick(key: "0", time: 11)])
        run.tasks[0].setWallTime(Timestamp(10))
        try run.commitOnce()
        let first = run.records(of: "out").count
        #expect(first > 0 && (first - 1) * result.count <= Wiring.workBudget)
        // The wall clock must leave the lane enough budget to read its input.
        #expect(run.tasks[0].isBehind == (clock == .eventTime))
        try run.restart()
        try run.advance(by: .milliseconds(10))
        #expect(run.records(of: "out").count == 70)
        #expect(run.storedEntries == [:])
    }

    @Test func jobTestDrivesProcessingTimeTimers() throws {
        struct Reminders: StreamJob {
            func build(_ job: Job) {
                let script = Script { _, _, context in
                    context.setTimer(
                        at: context.processingTime + .minutes(5), clock: .processingTime)
                } onTimer: { _, context in
                    context.emit("due")
                }
                ticks(in: job).process(script).to(.topic("out", as: .string))
            }
        }
        let test = try JobTest(Reminders())
        try test.send([Tick(time: 0)], to: "in")
        try test.advance(by: .seconds(299))
        try test.restart()
        #expect(test.records("out").isEmpty)
        try test.advance(by: .seconds(1))
        #expect(test.records("out").map(\.value) == ["due"])
    }
}

struct ProcessTests {
    private let summing = Script { tick, state, context in
        state = (state ?? 0) + tick.number
        if tick.number == 13 { throw Refused() }
        context.emit("\(state ?? 0)")
    }

    @Test(arguments: [ProcessOrder.arrival, .eventTime])
    func errorIsDeadLetterWithOriginAndKeepsChanges(order: ProcessOrder) throws {
        let run = try start(summing, order: order, badRecords: .deadLetter)
        try run.send([1, 13, 2].map { Tick(time: 0, number: $0) })
        try run.commit()
        try run.restart()
        try run.endTime()
        #expect(run.values(of: "out") == ["1", "16"])
        #expect(try run.values(of: "test.errors", as: Tick.self) == [Tick(time: 0, number: 13)])
        let headers = run.records(of: "test.errors").flatMap(\.headers).map {
            "\($0.key)=\(String(decoding: $0.value ?? [], as: UTF8.self))"
        }
        #expect(Set(headers).isSuperset(of: ["topic=in", "partition=0", "offset=1"]))
    }

    @Test func errorStopsTheLaneByDefault() throws {
        let run = try start(summing)
        let message = failure {
            try run.send([1, 13].map { Tick(time: 0, number: $0) })
            try run.commit()
        }
        #expect(message.contains("offset 1") && message.contains("Refused"))
        #expect(run.values(of: "out") == [])
    }

    @Test func errorInTimerIsDeadLetterWithKey() throws {
        let script = Script { _, _, context in
            context.setTimer(at: context.time)
        } onTimer: { _, _ in
            throw Refused()
        }
        let run = try start(script, badRecords: .deadLetter)
        try run.send([Tick(time: 0)])
        try run.endTime()
        #expect(run.records(of: "test.errors").map(\.key) == [Array("a".utf8)])
        #expect(run.storedEntries == [:])
    }

    @Test func valueIsCodedOncePerBatch() throws {
        struct Counted: Codable {
            static let calls = Mutex((decodes: 0, encodes: 0))
            var number = 0

            init() {}
            init(from decoder: any Decoder) throws {
                number = try Int(from: decoder)
                Self.calls.withLock { $0.decodes += 1 }
            }
            func encode(to encoder: any Encoder) throws {
                try number.encode(to: encoder)
                Self.calls.withLock { $0.encodes += 1 }
            }
        }
        let run = try LocalRun.start(Setup(lanes: 1, isOnDisk: false), partitions: 1) { job in
            ticks(in: job).mapWithState(Counted.self) { _, _, state -> Int? in
                state = state ?? Counted()
                state?.number += 1
                return state?.number
            }.to(.topic("out", as: .json))
        }
        Counted.calls.withLock { $0 = (0, 0) }
        for _ in 0..<2 {
            try run.send(Array(repeating: Tick(time: 0), count: 100))
            try run.commit()
        }
        #expect(run.values(of: "out").last == "200")
        #expect(Counted.calls.withLock { $0 == (1, 2) })
    }

    @Test(arguments: [false, true])
    func longListIsReadAndTrimmedAcrossPages(isOnDisk: Bool) throws {
        let notes = ListState<Int>("notes")
        let script = Script { tick, _, context in
            let list = context.list(notes)
            if tick.number > 0 {
                for number in list.count..<list.count + tick.number { list.append(number) }
            } else {
                list.removeFirst(-tick.number)
            }
            context.emit("\(list.count) \(list.first ?? -1) \(list.reduce(0, +)) \(list.isEmpty)")
        }
        let run = try start(script, setup: Setup(lanes: 1, isOnDisk: isOnDisk))
        for number in [300, 300, -513, -1000] {
            try run.send([Tick(time: 0, number: number)])
            try run.commit()
            try run.restart()
        }
        let expected = ["300 0 44850 false", "600 0 179700 false", "87 513 48372 false"]
        #expect(run.values(of: "out") == expected + ["0 -1 0 true"])
        #expect(run.storedEntries == [:])
    }

    /// Only the watermark of the element's own partition may decide, not the lanes' progress.
    @Test(arguments: Setup.all)
    func windowAfterArrivalOrderJudgesLatenessByPartition(setup: Setup) throws {
        let run = try LocalRun.start(setup, partitions: 2) { job in
            let passed = ticks(in: job).mapWithState(Int.self) { _, tick, _ in tick }
            let windows = passed.repartition().keyBy(\.key).window(.tumbling(.milliseconds(100)))
            windows.countByKey().to(.topic("out", as: .json))
            windows.late.to(.topic("late", as: .json))
        }
        try run.send([Tick(time: 10), Tick(time: 150), Tick(time: 20)], partition: 0)
        try run.send([Tick(time: 30)], partition: 1)
        try run.endTime()
        #expect(try run.values(of: "late", as: Tick.self) == [Tick(time: 20)])
        #expect(run.values(of: "out") == ["2", "1"])
    }

    @Test(arguments: Setup.all)
    func equalElementsWithoutDistinctOriginsAreAllKept(setup: Setup) throws {
        let run = try LocalRun.start(setup, partitions: 1) { job in
            func source() -> DataStream<Tick> { ticks(in: job).elements }
            source().union(source()).keyBy(\.key)
                .process(summing, order: .eventTime, name: "twice").to(.topic("twice", as: .string))
            source().repartition().keyBy(\.key)
                .process(summing, order: .eventTime).to(.topic("derived", as: .string))
        }
        for _ in 0..<2 {
            try run.send([Tick(time: 0, number: 1)])
            try run.send(Array(repeating: Tick(time: 0, number: 1), count: 2))
            try run.commit()
            try run.restart()
        }
        try run.endTime()
        #expect(run.values(of: "twice") == (1...12).map { "\($0)" })
        #expect(run.values(of: "derived") == (1...6).map { "\($0)" })
    }

    @Test func renamedProcessAndChangedTTLKeepThePlan() throws {
        struct Renamed: KeyedProcess {
            let notes = ListState<Int>("notes")

            func process(_: Tick, key: String, state: inout Int?, context: ProcessContext<String>) {
                context.emit("was \(state ?? 0)")
            }
        }
        let run = try LocalRun.start(Setup(lanes: 2, isOnDisk: false), partitions: 1) { job in
            ticks(in: job).process(summing, ttl: .seconds(1)).to(.topic("out", as: .string))
        }
        try run.send([Tick(time: 0, number: 7)])
        try run.commit()
        let job = Job(name: "test")
        ticks(in: job).process(Renamed(), ttl: .seconds(5)).to(.topic("out", as: .string))
        try run.restart(as: Plan(job))
        try run.advance(by: .seconds(4))
        try run.send([Tick(time: 0)])
        try run.commit()
        #expect(run.values(of: "out") == ["7", "was 7"])
    }

    @Test func mistakesAreReportedWithTheirFix() throws {
        struct Twins: KeyedProcess {
            let list = ListState<Int>("x")
            let map = MapState<Int, Int>("x")

            func process(_: Tick, key: String, state: inout Int?, context: ProcessContext<Int>) {}
        }
        struct NoTimer: KeyedProcess {
            func process(_: Tick, key: String, state: inout Int?, context: ProcessContext<Int>) {
                context.setTimer(at: context.time)
            }
        }
        func message<Output: Codable & Sendable>(
            _ build: (KeyedStream<String, Tick>) -> DataStream<Output>
        ) -> String {
            failure {
                let run = try LocalRun.start(Setup(lanes: 1, isOnDisk: false), partitions: 1) {
                    build(ticks(in: $0)).to(.topic("out", as: .json))
                }
                try run.send([Tick(time: 0)])
                try run.endTime()
            }
        }
        let undeclared = Script { _, _, context in context.list(ListState<Int>("other")).append(1) }
        #expect(message { $0.process(Twins()) }.contains("two lists or maps named \"x\""))
        #expect(message { $0.process(NoTimer()) }.contains("does not implement timer"))
        #expect(message { $0.process(undeclared) }.contains("make it a stored property"))
        #expect(message { $0.process(summing, ttl: .zero) }.contains("use at least 1 ms"))
        #expect(message { $0.process(summing, late: { _ in }) }.contains("order: .eventTime"))
    }
}
