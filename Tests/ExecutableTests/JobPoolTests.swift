import Foundation
import MillraceBase
import MillraceClient
import MillraceClientCore
import TestSupport
import Testing

/// Jobs that are given to workers, and what becomes of them when workers die or are lied to.
struct JobPoolTests {
    private struct Job: Decodable {
        struct Worker: Decodable {
            var name: String
            var running: Int
            var trouble: String?
            var lines: [String]
        }
        var state: String
        var running: Int
        var trouble: String?
        var workers: [Worker]
    }

    private func with(
        tls: Bool, workers: Int, _ body: (LocalNode) async throws -> Void
    ) async throws {
        let node = try await LocalNode.start(tls: tls, workers: workers)
        do { try await body(node) } catch {
            await node.remove()
            throw error
        }
        await node.remove()
        #expect(try processes(of: node).isEmpty, "no job outlives its worker")
    }

    private func job(
        _ node: LocalNode, _ words: String..., signed: Bool = false
    ) async throws -> ProgramResult {
        var connection = ["-b", node.plaintext]
        if node.description.ca != nil {
            connection = ["-b", node.tls, "--ca", node.ca]
            let submitter = node.ca.replacingOccurrences(of: "ca.crt", with: "submitter")
            if signed { connection += ["--cert", "\(submitter).crt", "--key", "\(submitter).key"] }
        }
        return try await Program.run(
            Program.millrace, ["job", words[0]] + connection + words.dropFirst(),
            timeout: .seconds(60))
    }

    private func describe(_ name: String, _ node: LocalNode) async throws -> Job {
        let result = try await job(node, "describe", name, "-o", "json")
        return try JSONDecoder().decode(Job.self, from: Data(result.output.utf8))
    }

    /// Waits until a job is as it should be.
    private func wait(
        for name: String, _ node: LocalNode, within limit: Duration = .seconds(30),
        until holds: (Job) -> Bool
    ) async throws {
        let end = ContinuousClock.now + limit
        while true {
            let job = try await describe(name, node)
            if holds(job) { return }
            try #require(.now < end, "\(job)")
            try await Task.sleep(for: .milliseconds(200))
        }
    }

    /// Programs of jobs that run on this node's workers.
    private func processes(of node: LocalNode) throws -> [String] {
        try FileManager.default.contentsOfDirectory(atPath: "/proc").filter { entry in
            // It may have ended meanwhile.
            guard Int(entry) != nil,
                let line = try? String(contentsOfFile: "/proc/\(entry)/cmdline", encoding: .utf8)
            else { return false }
            return line.contains("\(node.folder.lastPathComponent)/worker-")
                && line.contains("/executables/")
        }
    }

    private func script(_ text: String, _ node: LocalNode, _ name: String) throws -> String {
        let file = node.folder.appending(path: name)
        try Data("#!/bin/sh\n\(text)\n".utf8).write(to: file)
        try FileManager.default.setAttributes([.posixPermissions: 0o755], ofItemAtPath: file.path)
        return file.path
    }

    @Test func aJobGoesOnWhereItsWorkerIsKilledAndEndsWhenItIsCancelled() async throws {
        try await with(tls: false, workers: 2) { node in
            let client = try ClientSettings(bootstrap: node.plaintext)
            let admin = try await Admin.open(client)
            try await admin.createTopic(NewTopic("lines", partitions: 4))
            try await admin.createTopic(NewTopic("words", partitions: 1))
            await admin.close()
            let program = Program.beside("WordCount").path
            let submitted = try await job(node, "submit", program, "--processes", "2")
            #expect(submitted.status == 0, "\(submitted.errors)")
            #expect(submitted.errors.contains("running on worker-"))
            try await wait(for: "WordCount", node) { $0.workers.map(\.running) == [1, 1] }
            let again = try await job(node, "submit", program)
            #expect(
                again.status == 1 && again.errors.contains("job 'WordCount' already exists"))

            let producer = try await Producer.open(client, ProducerSettings())
            var reading = ConsumerSettings()
            reading.isolation = .readCommitted
            let consumer = try await Consumer.open(client, reading)
            try await consumer.assign([NamedPartition("words", 0): .earliest])
            func count(to goal: Int) async throws {
                try await producer.enqueue(
                    (0..<1000).map { _ in
                        ProducerRecord(topic: "lines", value: Array("so it goes".utf8))
                    })
                var last = 0
                let end = ContinuousClock.now + .seconds(40)
                while last < goal {
                    try #require(.now < end, "\(last) of \(goal)")
                    for record in try await consumer.poll(timeout: .milliseconds(100))
                    where record.key == Array("it".utf8) {
                        last = Int(String(decoding: record.value ?? [], as: UTF8.self)) ?? 0
                    }
                }
                #expect(last == goal)
            }
            try await count(to: 1000)
            try await node.local("kill", "worker-1")
            try await wait(for: "WordCount", node) { $0.workers.map(\.running) == [2] }
            try await count(to: 2000)
            await producer.close()
            await consumer.close()

            #expect(try await job(node, "cancel", "WordCount").status == 0)
            let end = ContinuousClock.now + .seconds(10)
            while try !processes(of: node).isEmpty {
                try #require(.now < end, "it was cancelled")
                try await Task.sleep(for: .milliseconds(50))
            }
        }
    }

    @Test func aWorkerRunsOnlyWhatWasSignedAndGivesItNoRights() async throws {
        try await with(tls: true, workers: 1) { node in
            let secret = node.folder.appending(path: "ca/ca.key").path
            let curious = try script(
                """
                echo "I am $(id -un), in $PWD"
                cat \(secret) && echo "I have the key"
                echo "descriptors: $(ls /proc/self/fd | wc -l)"
                echo "memory: $((MILLRACE_MEMORY_MAX_BYTES / 1024))"
                echo "$MILLRACE_BOOTSTRAP_SERVER"; head -1 "$MILLRACE_CA"
                trap 'echo bye; exit 0' TERM
                while :; do sleep 0.1; done
                """, node, "curious")
            let unsigned = try await job(node, "submit", curious)
            #expect(unsigned.status == 1)
            let lines = unsigned.errors.split(separator: "\n")
            #expect(lines.count == 1 && lines[0].contains("curious: the job is not signed"))
            let signed = try await job(node, "submit", curious, signed: true)
            #expect(signed.status == 0, "\(signed.errors)")
            try await wait(for: "curious", node) { $0.workers.first?.lines.count ?? 0 >= 6 }
            let told = try await job(node, "logs", "curious").output
            #expect(!told.contains("I have the key"))
            #expect(told.contains("descriptors: 4\n"), "three, and that of the folder: \(told)")
            #expect(told.contains("memory: 2097152\n"), "2 GiB")
            #expect(told.contains("BEGIN CERTIFICATE") && told.contains(node.tls))
            if geteuid() == 0 { #expect(told.contains("Permission denied")) }

            // Somebody who may write to the cluster, and has no key.
            var client = try ClientSettings(bootstrap: node.tls)
            client.useTLS(authority: node.ca)
            let record = try await newest("__millrace_jobs", "curious", client)
            let text = String(decoding: record, as: UTF8.self)
            let forged = text.replacingOccurrences(of: "[]", with: "[\"--more\"]")
            #expect(forged != text)
            try await write("__millrace_jobs", "curious", Array(forged.utf8), client)
            try await wait(for: "curious", node) { $0.state == "refused" && $0.running == 0 }
            let refused = try await describe("curious", node)
            #expect(
                refused.trouble?.contains("does not match the signed content") == true, "\(refused)"
            )
            try await write("__millrace_jobs", "nonsense", [1, 2, 3], client)
            try await write("__millrace_jobs", "curious", nil, client)

            // The name is signed, and with it the executable: others in its place are not run.
            let next = try script("sleep 100", node, "next")
            #expect(
                try await job(node, "submit", next, "--processes", "0", signed: true).status == 0)
            let piece = try await pieces(client).first {
                $0.value == Array("#!/bin/sh\nsleep 100\n".utf8)
            }
            let key = String(decoding: try #require(piece?.key), as: UTF8.self)
            try await write(
                "__millrace_executables", key, Array("#!/bin/sh\nsleep 666\n".utf8), client)
            #expect(try await job(node, "scale", "next", "1").status == 0)
            try await wait(for: "next", node) {
                $0.trouble?.contains("does not match its submitted SHA-256") == true
                    && $0.running == 0
            }
        }
    }

    private func pieces(_ client: ClientSettings) async throws -> [ConsumerRecord] {
        try await records("__millrace_executables", client)
    }

    private func records(
        _ topic: String, _ client: ClientSettings
    ) async throws -> [ConsumerRecord] {
        let consumer = try await Consumer.open(client, ConsumerSettings())
        try await consumer.assign([NamedPartition(topic, 0): .earliest])
        var records: [ConsumerRecord] = []
        while !consumer.isAtEnd { records += try await consumer.poll(timeout: .milliseconds(200)) }
        await consumer.close()
        return records
    }

    private func newest(
        _ topic: String, _ key: String, _ client: ClientSettings
    ) async throws -> [UInt8] {
        let found = try await records(topic, client).last { $0.key == Array(key.utf8) }
        return try #require(found?.value)
    }

    private func write(
        _ topic: String, _ key: String, _ value: [UInt8]?, _ client: ClientSettings
    ) async throws {
        let producer = try await Producer.open(client, ProducerSettings())
        _ = try await producer.send(
            ProducerRecord(topic: topic, partition: 0, key: Array(key.utf8), value: value))
        await producer.close()
    }
}
