import Foundation
import MillraceBase
import MillraceClient
import MillraceClientCore
import TestSupport
import Testing

/// A streaming job whose processes are killed while it counts.
struct JobKillTests {
    private static let vocabulary = (0..<200).map { "word-\($0 * $0)" }

    /// What a reader sees who takes only what is committed.
    private struct Words {
        var counts: [String: Int] = [:]
        var total: Int { counts.values.reduce(0, +) }
    }

    @Test(arguments: [1, 3])
    func wordsAreCountedOnceThoughProcessesAreKilled(processes: Int) async throws {
        try await countWords(processes: processes, kills: 2)
    }

    @Test(.slow, arguments: [1, 3])
    func slowCaseWordsAreCountedOnceThroughTenKills(processes: Int) async throws {
        try await countWords(processes: processes, kills: 10)
    }

    private func countWords(processes: Int, kills: Int) async throws {
        let node = try await LocalNode.start(tls: false)
        do {
            try await run(node, processes: processes, kills: kills)
        } catch {
            await node.remove()
            throw error
        }
        await node.remove()
    }

    private func run(_ node: LocalNode, processes: Int, kills: Int) async throws {
        let client = try ClientSettings(bootstrap: node.plaintext)
        let admin = try await Admin.open(client)
        try await admin.createTopic(NewTopic("lines", partitions: 4))
        try await admin.createTopic(NewTopic("words", partitions: 1))
        await admin.close()
        var job = try (0..<processes).map { try Self.start(node, $0) }
        let producer = try await Producer.open(client, ProducerSettings())
        var random = SeededGenerator(seed: 1)
        var sent: [String: Int] = [:]
        let consumer = try await Self.consumer(client)
        var words = Words()
        for round in 0...kills {
            let lines = (0..<2000).map { _ in
                (0..<10).map { _ in Self.vocabulary.randomElement(using: &random) ?? "" }
            }
            for word in lines.joined() { sent[word, default: 0] += 1 }
            let records = lines.map {
                ProducerRecord(topic: "lines", value: Array($0.joined(separator: " ").utf8))
            }
            // Some are on their way when the process dies, and some of its results.
            try await producer.enqueue(records)
            let goal = round == kills ? sent.values.reduce(0, +) : words.total + 5000
            try await Self.read(consumer, into: &words, until: goal, job)
            guard round < kills else { break }
            let victim = Int.random(in: 0..<processes, using: &random)
            await job[victim].end()
            job[victim] = try Self.start(node, victim)
        }
        #expect(await producer.close().failed == 0)
        let isRight = words.counts == sent
        #expect(isRight, "\(words.total) of \(sent.values.reduce(0, +)) words")
        for process in job { process.send(SIGTERM) }
        for process in job { await process.wait() }
        // Whatever came after the last one would have been counted twice.
        #expect(try await consumer.poll(max: 1, timeout: .seconds(1)).isEmpty)
        await consumer.close()
    }

    private static func start(_ node: LocalNode, _ number: Int) throws -> RunningProgram {
        try RunningProgram.start(
            Program.beside("WordCount"), ["--bootstrap-server", node.plaintext, "--lanes", "4"],
            output: node.folder.appending(path: "job-\(number).log"))
    }

    private static func consumer(_ client: ClientSettings) async throws -> Consumer {
        var settings = ConsumerSettings()
        settings.isolation = .readCommitted
        let consumer = try await Consumer.open(client, settings)
        try await consumer.assign([NamedPartition("words", 0): .earliest])
        return consumer
    }

    private static func read(
        _ consumer: Consumer, into words: inout Words, until goal: Int, _ job: [RunningProgram]
    ) async throws {
        let end = ContinuousClock.now + .seconds(60)
        while words.total < goal {
            try #require(.now < end, "\(words.total) of \(goal) words:\n\(job[0].lastLines)")
            for record in try await consumer.poll(max: 10_000, timeout: .milliseconds(100)) {
                let word = String(decoding: record.key ?? [], as: UTF8.self)
                let count = try #require(Int(String(decoding: record.value ?? [], as: UTF8.self)))
                let isMore = count > words.counts[word] ?? 0
                #expect(isMore, "\(word): \(count) after \(words.counts[word] ?? 0)")
                words.counts[word] = count
            }
        }
    }
}
