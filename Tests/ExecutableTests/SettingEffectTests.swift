import BrokerProtocol
import Foundation
import MillraceBase
import MillraceProtocol
import MillraceRecords
import TestSupport
import Testing

/// Settings whose effect shows only in a running node.
struct SettingEffectTests {
    private func withNode(
        nodes: Int = 1, _ config: [String], _ body: (LocalNode) async throws -> Void
    ) async throws {
        let node = try await LocalNode.start(tls: false, nodes: nodes, config: config)
        do { try await body(node) } catch {
            await node.remove()
            throw error
        }
        await node.remove()
    }

    @discardableResult
    private func millrace(
        _ node: LocalNode, _ arguments: String..., input: String? = nil
    ) async throws -> String {
        let result = try await Program.run(
            Program.millrace, arguments + ["-b", node.plaintext], input: input)
        try #require(result.status == 0, "\(arguments): \(result.errors)")
        return result.output
    }

    /// Polls until the value satisfies the condition, and returns the last value.
    private func eventually<Value>(
        _ read: () async throws -> Value, _ condition: (Value) -> Bool
    ) async throws -> Value {
        for _ in 0..<150 {
            let found = try await read()
            if condition(found) { return found }
            try await Task.sleep(for: .milliseconds(200))
        }
        return try await read()
    }

    private func log(_ node: LocalNode, _ index: Int = 0) throws -> String {
        try String(contentsOfFile: node.description.nodes[index].logFile, encoding: .utf8)
    }

    @Test func fetchVerificationServesRecordsUpToACorruptBatch() async throws {
        try await withNode(["millrace.fetch.verify=true"]) { node in
            for value in ["first", "amount=100", "last"] {
                try await millrace(node, "produce", "t", input: value + "\n")
            }
            let path = node.description.nodes[0].dataDir + "/t-0/00000000000000000000.log"
            let segment = try FileHandle(forUpdating: URL(fileURLWithPath: path))
            let place = try #require(try segment.readToEnd()?.firstRange(of: Data("=100".utf8)))
            try segment.seek(toOffset: UInt64(place.lowerBound))
            try segment.write(contentsOf: Data("=900".utf8))
            try segment.close()
            func kcat(from offset: Int) async throws -> ProgramResult {
                try await Program.run(
                    URL(fileURLWithPath: "/usr/bin/kcat"),
                    [
                        "-C", "-b", node.plaintext, "-t", "t", "-p", "0", "-o", "\(offset)", "-e",
                        "-u",
                    ],
                    timeout: .seconds(30))
            }
            let damaged = try await kcat(from: 0)
            #expect(damaged.output == "first\n")
            #expect(damaged.errors.contains("Invalid message"), "\(damaged.errors)")
            #expect(try await kcat(from: 2).output == "last\n")
            #expect(try log(node).contains("fetch.corrupt"))
        }
    }

    @Test func listedTopicsHavePartitionMetrics() async throws {
        try await withNode(["millrace.metrics.topics=orders", "millrace.shards=2"]) { node in
            try await millrace(node, "topic", "create", "orders", "--partitions", "2")
            try await millrace(node, "produce", "orders", "--partition", "1", input: "a\nb\nc\n")
            try await millrace(node, "produce", "other", input: "a\n")
            let url = "http://127.0.0.1:\(node.description.nodes[0].ports.last ?? 0)/metrics"
            func metrics() async throws -> String {
                try await Program.run(URL(fileURLWithPath: "/usr/bin/curl"), ["-sS", url]).output
            }
            let expected = [
                #"millrace_partition_high_watermark{topic="orders",partition="1"} 3"#,
                #"millrace_partition_log_end_offset{topic="orders",partition="0"} 0"#,
                #"millrace_partition_leader{topic="orders",partition="1"} 1"#,
            ]
            let text = try await eventually(metrics) { text in
                expected.allSatisfy { text.contains($0) }
            }
            for line in expected { #expect(text.contains(line)) }
            // Consumer lag needs the start and end offsets of every topic.
            let unlisted = text.split(separator: "\n").filter { $0.contains("other\"") }
            let names = Set(unlisted.map { $0.prefix { $0 != "{" } })
            #expect(
                names.isSubset(of: ["millrace_leader_start_offset", "millrace_leader_end_offset"]))
            try await millrace(node, "topic", "delete", "orders", "-y")
            let later = try await eventually(metrics) { !$0.contains("orders") }
            #expect(!later.contains("orders"))
        }
    }

    @Test func runTimeSettingsWithoutEffectAreLogged() async throws {
        try await withNode([]) { node in
            try await millrace(
                node, "config", "set", "broker", "1",
                "replica.alter.log.dirs.io.max.bytes.per.second=1",
                "max.connection.creation.rate=1", "log.cleaner.backoff.ms=500",
                "log.retention.bytes=77777777")
            try await millrace(node, "topic", "create", "t", "--config", "preallocate=true")
            let expected = [
                "replica.alter.log.dirs.io.max.bytes.per.second has no effect",
                "max.connection.creation.rate has no effect",
                "log.cleaner.backoff.ms has no effect at run time",
                "preallocate has no effect in this version (set for topic t)",
            ]
            let text = try await eventually({ try log(node) }) { text in
                expected.allSatisfy { text.contains($0) }
            }
            for line in expected {
                #expect(text.components(separatedBy: line).count == 2, "\(line)")
            }
            #expect(!text.contains("log.retention.bytes"))
        }
    }

    /// The controller records a broker's request for a controlled shutdown in the metadata log.
    @Test(arguments: [true, false])
    func controlledShutdownCanBeDisabled(isEnabled: Bool) async throws {
        let config = ["controlled.shutdown.enable=\(isEnabled)"]
        try await withNode(nodes: 3, config) { node in
            try await node.local("stop", "--node", "3")
            // Either way the broker ends up fenced.
            let changes = try await eventually({ try registrationChanges(of: 3, node) }) {
                $0.last?.fenced == 1
            }
            #expect(changes.last?.fenced == 1)
            #expect(changes.contains { $0.inControlledShutdown == 1 } == isEnabled)
        }
    }

    private func registrationChanges(
        of broker: Int32, _ node: LocalNode
    ) throws -> [BrokerRegistrationChangeRecord] {
        let path =
            node.description.nodes[0].dataDir + "/__cluster_metadata-0/00000000000000000000.log"
        var changes: [BrokerRegistrationChangeRecord] = []
        try Array(try Data(contentsOf: URL(fileURLWithPath: path))).withUnsafeBytes { bytes in
            var batches = BatchIterator(bytes)
            while let (header, batch) = try? batches.next() {
                guard !header.attributes.isControl else { continue }
                var records = RecordIterator(
                    payload: UnsafeRawBufferPointer(rebasing: batch[RecordBatchHeader.size...]),
                    count: header.recordCount)
                while let record = try records.next() {
                    // A value starts with the frame version, the record type and its version.
                    guard let value = record.value, value[1] == 17 else { continue }
                    var reader = ByteReader(UnsafeRawBufferPointer(rebasing: value[3...]))
                    changes.append(
                        try BrokerRegistrationChangeRecord(from: &reader, version: Int16(value[2])))
                }
            }
        }
        return changes.filter { $0.brokerId == broker }
    }

    @Test func profilesAreReadAsWindowsSavesThem() async throws {
        try await withNode([]) { node in
            let folder = node.folder.appending(path: "config/millrace")
            try FileManager.default.createDirectory(at: folder, withIntermediateDirectories: true)
            let text = """
                \u{FEFF}p.bootstrap.server=PLAINTEXT://\(node.plaintext)\r
                q.bootstrap.server=\(node.plaintext)\r
                q.tls=True\r

                """
            try Data(text.utf8).write(to: folder.appending(path: "profiles.properties"))
            func list(_ profile: String) async throws -> ProgramResult {
                try await Program.run(
                    Program.millrace, ["topic", "list", "--profile", profile, "--timeout", "5s"],
                    environment: ["XDG_CONFIG_HOME": node.folder.path + "/config"])
            }
            #expect(try await list("p").status == 0)
            #expect(try await list("q").status == 3, "TLS fails at a plaintext port")
        }
    }
}
