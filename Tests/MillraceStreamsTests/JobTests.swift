import Millrace
import MillraceTestKit
import Synchronization
import Testing

struct WordCount: StreamJob {
    func build(_ job: Job) {
        job.topic("lines", as: .text)
            .split(separator: " ")
            .countByValue()
            .to(.topic("words", as: .json))
    }
}

struct Flight: Codable, Sendable {
    var route: String
    var minute: Int64
    var seats = 1
    var isCancelled = false

    var departure: Timestamp { Timestamp(minute * 60_000) }
}

struct TopRoutes: StreamJob {
    func build(_ job: Job) {
        job.topic("flights", as: .json(Flight.self))
            .filter { !$0.isCancelled }
            .eventTime(\.departure, outOfOrderness: .minutes(5))
            .keyBy(\.route)
            .window(.sliding(.hours(1), every: .minutes(5)))
            .countByKey()
            .topK(2)
            .to(.topic("top-routes", as: .json))
    }
}

struct Reading: Codable, Sendable {
    var sensor: String
    var celsius: Int
    var second: Int64
    var at: Timestamp { Timestamp(second * 1000) }
}

struct Readings: StreamJob {
    func build(_ job: Job) {
        let (broken, good) = job.topic("readings", as: .json(Reading.self))
            .eventTime(\.at, outOfOrderness: .seconds(30))
            .branch { $0.celsius < -273 }
        broken.to(.topic("broken", as: .json))
        let minutes = good.keyBy(\.sensor)
            .window(.tumbling(.minutes(1)), allowedLateness: .seconds(10))
        minutes.late.to(.topic("late", as: .json))
        minutes.reduceByKey { $0.celsius >= $1.celsius ? $0 : $1 }
            .to(.topic("warmest", as: .json))
    }
}

struct JobTests {
    @Test func eachWordIsCountedAcrossBatches() throws {
        let test = try JobTest(WordCount())
        try test.send(
            ["to be or not to be", "a somewhat longer-than-sixteen-bytes word"], to: "lines")
        try test.send(["to be"], to: "lines")
        let words = test.table("words")
        #expect(words["to"] == "3")
        #expect(words["be"] == "3")
        #expect(words["longer-than-sixteen-bytes"] == "1")
        #expect(words.count == 8)
    }

    @Test func theMostFlownRoutesOfAnHourComeFirst() throws {
        let test = try JobTest(TopRoutes(), partitions: 1, lanes: 1)
        let flights = [
            Flight(route: "C", minute: 1), Flight(route: "A", minute: 1),
            Flight(route: "B", minute: 2), Flight(route: "B", minute: 3),
            Flight(route: "D", minute: 3, isCancelled: true),
        ]
        try test.send(flights, to: "flights")
        #expect(test.records("top-routes").isEmpty)
        try test.send([Flight(route: "A", minute: 200)], to: "flights")
        let tops = test.records("top-routes")
        #expect(tops.count == 12)
        // A and C are level: the smaller name comes first.
        #expect(tops.first?.value == #"[{"key":"B","value":2},{"key":"A","value":1}]"#)
        #expect(tops.first?.key == #"{"start":-3300000,"end":300000}"#)
        #expect(tops.last?.key == #"{"start":0,"end":3600000}"#)
    }

    @Test func lateAndBrokenReadingsHaveTheirOwnTopics() throws {
        let test = try JobTest(Readings(), partitions: 1, lanes: 1)
        let readings = [
            Reading(sensor: "a", celsius: 20, second: 0),
            Reading(sensor: "a", celsius: -300, second: 0),
            Reading(sensor: "a", celsius: 22, second: 10),
            Reading(sensor: "a", celsius: 1, second: 99),
            // 69 seconds have passed, and the minute waits for 70.
            Reading(sensor: "a", celsius: 5, second: 59),
            Reading(sensor: "a", celsius: 1, second: 100),
            Reading(sensor: "a", celsius: 40, second: 59),
        ]
        try test.send(readings, to: "readings")
        #expect(test.records("broken").count == 1)
        #expect(test.records("late").map(\.value) == [#"{"sensor":"a","celsius":40,"second":59}"#])
        #expect(test.lateCount == 1)
        let warmest = test.records("warmest")
        #expect(warmest.map(\.value) == [#"{"sensor":"a","celsius":22,"second":10}"#])
        #expect(warmest.first?.key == #"{"start":0,"end":60000,"key":"a"}"#)
    }

    @Test func aBadRecordStopsTheJobAndIsNamed() throws {
        let test = try JobTest(TopRoutes(), partitions: 1, lanes: 1)
        let error = #expect(throws: (any Error).self) {
            try test.send([#"{"route":7}"#], to: "flights")
        }
        let text = "\(try #require(error))"
        #expect(text.contains("topic failed on the record at offset 0 of flights-0"))
        #expect(text.contains("route"))
    }

    struct Cautious: StreamJob {
        func build(_ job: Job) {
            job.badRecords = .deadLetter
            job.topic("readings", as: .json(Reading.self))
                .eventTime(\.at, aheadOfRecord: .hours(1))
                .keyBy(\.sensor)
                .window(.tumbling(.minutes(1)))
                .countByKey()
                .to(.topic("counts", as: .json))
        }
    }

    /// Its time would end all windows, and those that follow would be late.
    @Test func whatComesFromTheFutureIsABadRecord() throws {
        let test = try JobTest(Cautious(), partitions: 1, lanes: 1)
        let readings = [0, 99_999_999_999, 1, 3600].map {
            Reading(sensor: "a", celsius: 20, second: $0)
        }
        try test.send(readings, to: "readings")
        try test.endTime()
        #expect(test.records("counts").map(\.value) == ["2", "1"])
        #expect(test.records("Cautious.errors").count == 1 && test.lateCount == 0)
    }

    struct Lenient: StreamJob {
        func build(_ job: Job) {
            job.badRecords = .deadLetter
            job.topic("numbers", as: .json(Int.self)).map { number in
                struct Negative: Error {}
                if number < 0 { throw Negative() }
                return number * 2
            }.to(.topic("doubled", as: .json))
        }
    }

    @Test func aDeadLetterSaysWhereItComesFrom() throws {
        let test = try JobTest(Lenient(), partitions: 1, lanes: 1)
        try test.send(["1", "-2", "x", "3"], to: "numbers")
        #expect(test.records("doubled").map(\.value) == ["2", "6"])
        #expect(test.records("Lenient.errors").map(\.value) == ["-2", "x"])
    }

    /// What a function outside got, as a database would keep it.
    final class Books: Sendable {
        struct Closed: Error {}
        private let entries = Mutex<[(id: BatchID, numbers: [Int])]>([])
        let isClosed = Mutex(false)
        var all: [(id: BatchID, numbers: [Int])] { entries.withLock { $0 } }
        func enter(_ numbers: [Int], _ id: BatchID) throws {
            if isClosed.withLock({ $0 }) { throw Closed() }
            entries.withLock { $0.append((id, numbers)) }
        }
    }
    private static let books = Books()

    struct Bookkeeping: StreamJob {
        func build(_ job: Job) {
            job.topic("numbers", as: .json(Int.self)).filter { $0 > 0 }
                .foreachBatch { try JobTests.books.enter($0, $1) }
        }
    }

    @Test func aBatchThatNobodyTookIsHandedOutAgainUnderItsName() throws {
        let test = try JobTest(Bookkeeping(), partitions: 1, lanes: 1)
        let books = Self.books
        try test.send([1, -1, 2], to: "numbers")
        #expect(books.all.count == 1 && books.all[0].numbers == [1, 2])
        let origin = try #require(books.all[0].id.origin)
        #expect("\(books.all[0].id)" == "\(String(origin, radix: 16))-0-1")
        books.isClosed.withLock { $0 = true }
        #expect(throws: (any Error).self) { try test.send([3, 4], to: "numbers") }
        #expect(throws: (any Error).self) { try test.restart() }
        books.isClosed.withLock { $0 = false }
        try test.restart()
        try test.send([5], to: "numbers")
        #expect(books.all.map { $0.id.number } == [1, 2, 3])
        #expect(books.all.allSatisfy { $0.id.origin == origin })
        #expect(books.all.map(\.numbers) == [[1, 2], [3, 4], [5]])
        // What was taken is forgotten.
        try test.restart()
        #expect(books.all.count == 3)
    }

    private static let otherBooks = Books()

    struct DoubleEntry: StreamJob {
        func build(_ job: Job) {
            let numbers = job.topic("numbers", as: .json(Int.self))
            numbers.foreachBatch(name: "debit") { try JobTests.otherBooks.enter($0, $1) }
            numbers.foreachBatch(name: "credit") { try JobTests.otherBooks.enter($0, $1) }
        }
    }

    /// They may write to one database.
    @Test func noTwoOperatorsNameABatchAlike() throws {
        let test = try JobTest(DoubleEntry(), partitions: 1, lanes: 1)
        try test.send([1], to: "numbers")
        #expect(Set(Self.otherBooks.all.map { $0.id }).count == 2)
    }

    struct Patient: StreamJob {
        var lateness = Duration.zero
        func build(_ job: Job) {
            job.topic("readings", as: .json(Reading.self)).eventTime(\.at).keyBy(\.sensor)
                .window(.tumbling(.minutes(1)), allowedLateness: lateness).countByKey()
                .to(.topic("counts", as: .json))
        }
    }

    /// When the builds change, two minutes are over for one of them, and none for the other.
    @Test(arguments: [true, false])
    func eachWindowComesOnceThoughABuildWaitsLongerOrShorter(isLonger: Bool) throws {
        let lateness: [Duration] = isLonger ? [.zero, .seconds(90)] : [.seconds(90), .zero]
        let test = try JobTest(Patient(lateness: lateness[0]), partitions: 1, lanes: 1)
        let readings = [0, 61, 130].map { Reading(sensor: "a", celsius: 20, second: $0) }
        try test.send(readings, to: "readings")
        #expect(test.records("counts").count == (isLonger ? 2 : 0))
        try test.restart(as: Patient(lateness: lateness[1]))
        // Of the second minute, which has had its result or gets it now.
        try test.send([Reading(sensor: "a", celsius: 20, second: 62)], to: "readings")
        try test.restart()
        try test.endTime()
        let counts = test.records("counts")
        #expect(counts.map(\.value) == ["1", "1", "1"])
        #expect(Set(counts.map(\.key)).count == 3)
    }

    @Test func anotherPlanDoesNotGoOnWithTheState() throws {
        let test = try JobTest(WordCount())
        try test.send(["to be"], to: "lines")
        try test.restart(as: WordCount())
        let error = #expect(throws: (any Error).self) { try test.restart(as: TopRoutes()) }
        #expect("\(try #require(error))".contains("--name"))
    }

    @Test func aPlanThatCannotRunIsRefusedWithTheRemedy() throws {
        struct Nothing: StreamJob { func build(_ job: Job) {} }
        struct Twice: StreamJob {
            func build(_ job: Job) {
                let words = job.topic("lines", as: .string).keyBy { $0 }
                words.countByKey().to(.topic("a", as: .json))
                words.countByKey().to(.topic("b", as: .json))
            }
        }
        struct Odd: StreamJob {
            func build(_ job: Job) {
                job.topic("lines", as: .string).keyBy { $0 }
                    .window(.sliding(.seconds(10), every: .zero)).countByKey()
                    .to(.topic("a", as: .json))
            }
        }
        #expect(problem(Nothing()).contains("job.topic"))
        #expect(problem(Twice()).contains(#"countByKey(name: "…")"#))
        #expect(problem(Odd()).contains("at least 1 ms"))
    }

    private func problem(_ job: some StreamJob) -> String {
        do {
            _ = try JobTest(job)
            return ""
        } catch { return "\(error)" }
    }

    @Test func thePlanShowsWhatIsKeptAndMoved() throws {
        let plan = try JobTest(TopRoutes()).plan
        #expect(plan.stages.count == 3)
        #expect("\(plan)".contains("state flights.countByKeyAndWindow"))
        #expect(plan.inputTopics == ["flights"])
        #expect(plan.outputTopics == ["top-routes"])
    }
}
