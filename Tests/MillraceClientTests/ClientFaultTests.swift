import Foundation
import MillraceBase
import MillraceClient
import MillraceClientCore
import TestSupport
import Testing

/// Clients of a node while things go wrong, or change.
@Suite(.localNode(), .serialized) struct ClientFaultTests {
    private func client() throws -> ClientSettings {
        try ClientSettings(bootstrap: try #require(LocalNode.current).plaintext)
    }

    @Test func clientsShareDiscoveredBrokersUntilTheBootstrapServersChange() async throws {
        let advertised = try client().bootstrap[0]
        var settings = try ClientSettings(bootstrap: "localhost:\(advertised.port)")
        let admin = try await Admin.open(settings)
        _ = try await admin.describeCluster()
        await admin.close()
        #expect(settings.knownServers == "localhost:\(advertised.port),\(advertised)")
        settings.bootstrap = [BrokerAddress(host: "other", port: 1)]
        #expect(settings.knownServers == "other:1")
    }

    /// A flipped bit on the broker's disk.
    @Test func recordsThatCannotBeReadEndTheirPartitionAlone() async throws {
        let node = try #require(LocalNode.current)
        let admin = try await Admin.open(try client())
        try await admin.createTopic(NewTopic("spoiled", partitions: 2))
        await admin.close()
        let producer = try await Producer.open(try client())
        for value in 0..<3 as Range<UInt8> {
            for partition in 0..<2 as Range<Int32> {
                _ = try await producer.send(
                    ProducerRecord(topic: "spoiled", partition: partition, value: [value]))
            }
        }
        await producer.close()
        let file = try FileHandle(
            forUpdating: URL(filePath: node.description.nodes[0].dataDir)
                .appending(path: "spoiled-0/00000000000000000000.log"))
        let size = try file.seekToEnd()
        // The second of three batches of one size.
        try file.seek(toOffset: size / 3 * 2 - 1)
        try file.write(contentsOf: [0x77])
        try file.close()

        let consumer = try await Consumer.open(try client())
        let (first, second) = (NamedPartition("spoiled", 0), NamedPartition("spoiled", 1))
        try await consumer.assign([first: .earliest, second: .earliest])
        var (found, errors) = ([ConsumerRecord](), [ClientError]())
        for _ in 0..<20 where found.count < 4 || errors.isEmpty {
            do throws(ClientError) {
                found += try await consumer.poll(timeout: .milliseconds(500))
            } catch { errors.append(error) }
        }
        #expect(found.filter { $0.partition == first }.map(\.value) == [[0]])
        #expect(found.filter { $0.partition == second }.map(\.value) == [[0], [1], [2]])
        #expect(errors.count == 1 && "\(errors)".contains("spoiled-0 at offset 1:"))
        #expect(consumer.positions == [first: Offset(1), second: Offset(3)])
        try await consumer.seek(first, to: .offset(Offset(2)))
        var rest: [ConsumerRecord] = []
        for _ in 0..<20 where rest.isEmpty { rest = try await consumer.poll() }
        #expect(rest.map(\.value) == [[2]])
        await consumer.close()
    }

    @Test func aGroupReadsTopicsAndPartitionsThatComeLater() async throws {
        var settings = ConsumerSettings()
        settings.reset = .earliest
        var group = GroupSettings(groupID: "patient")
        group.metadataAgeMax = .milliseconds(300)
        let consumer = try await Consumer.open(try client(), settings, group: group)
        try await consumer.subscribe(["later"])
        for _ in 0..<50 where !consumer.isMember {
            _ = try await consumer.poll(timeout: .milliseconds(100))
        }
        #expect(consumer.isMember && consumer.assignment.isEmpty)
        let admin = try await Admin.open(try client())
        try await admin.createTopic(NewTopic("later", partitions: 1))
        for _ in 0..<100 where consumer.assignment.count != 1 {
            _ = try await consumer.poll(timeout: .milliseconds(100))
        }
        #expect(consumer.assignment.count == 1)
        try await admin.createPartitions("later", count: 3)
        for _ in 0..<100 where consumer.assignment.count != 3 {
            _ = try await consumer.poll(timeout: .milliseconds(100))
        }
        #expect(consumer.assignment.count == 3)
        await admin.close()
        await consumer.close()
    }

    /// A broker answers what comes by one connection in order, and holds fetches and joins back.
    @Test func aGroupsRequestsWaitForNothing() async throws {
        let producer = try await Producer.open(try client())
        _ = try await producer.send(ProducerRecord(topic: "hasty", partition: 0, value: [1]))
        await producer.close()
        var settings = ConsumerSettings()
        (settings.reset, settings.maxWaitMs) = (.earliest, 20_000)
        var group = GroupSettings(groupID: "hasty")
        // It hears of the other member late, whose join is held back until then.
        group.heartbeatInterval = .seconds(20)
        let first = try await Consumer.open(try client(), settings, group: group)
        try await first.subscribe(["hasty"])
        var found: [ConsumerRecord] = []
        for _ in 0..<20 where found.isEmpty { found = try await first.poll() }
        #expect(found.count == 1)
        let start = ContinuousClock.now
        try await first.commit()
        let second = try await Consumer.open(try client(), settings, group: group)
        try await second.subscribe(["hasty"])
        try await Task.sleep(for: .milliseconds(500))
        await second.close()
        await first.close()
        #expect(ContinuousClock.now - start < .seconds(10))
    }

    /// Whoever commits while another task closes the producer is told how it went.
    @Test(.timeLimit(.minutes(1))) func closingForgetsNoCommit() async throws {
        for round in 0..<20 {
            var settings = ProducerSettings()
            settings.transactionalID = "closer-\(round)"
            let producer = try await Producer.open(try client(), settings)
            try await producer.beginTransaction()
            try await producer.enqueue([
                ProducerRecord(topic: "closers", partition: 0, value: [UInt8(round)])
            ])
            let committing = Task {
                do throws(ClientError) { try await producer.commitTransaction() } catch {
                    #expect(error == .closed)
                }
            }
            try await Task.sleep(for: .microseconds(100 * round))
            await producer.close()
            await committing.value
            #expect(await producer.close().delivered == 0)
            #expect(await producer.flush().delivered == 0)
        }
    }

    /// Thousands of batches wait when the first may go.
    @Test func aBacklogIsSentWithoutAcknowledgements() async throws {
        var settings = ProducerSettings()
        (settings.acks, settings.isIdempotent) = (0, false)
        settings.bufferBytes = 512 << 20
        let producer = try await Producer.open(try client(), settings)
        let value = [UInt8](repeating: 7, count: 9 << 10)
        let records = (0..<6_000).map { _ -> ProducerRecord in
            ProducerRecord(topic: "hurried", partition: 0, value: value)
        }
        try await producer.enqueue(records)
        #expect(await producer.close().delivered == 6_000)
    }
}

/// Has its own node, because the controller refuses topics until a heartbeat reports free space.
@Suite(.localNode()) struct NodeHealthTests {
    @Test func aNodeReportsItsFailingHealthChecks() async throws {
        let node = try #require(LocalNode.current)
        let admin = try await Admin.open(try ClientSettings(bootstrap: node.plaintext))
        func checks(minimum: Int64, until disk: NodeChecks.Disk) async throws -> NodeChecks? {
            try await admin.alterConfigs(
                of: .broker(nil), [("millrace.disk.min.free.bytes", "\(minimum)")])
            for _ in 0..<400 where try await admin.statusAndChecks(ofBroker: 1).1?.disk != disk {
                try await Task.sleep(for: .milliseconds(50))
            }
            return try await admin.statusAndChecks(ofBroker: 1).1
        }
        let full = try await checks(minimum: 1 << 60, until: .full)
        #expect(full?.failures["disk space"]?.contains("rejects Produce requests") == true)
        #expect(try await checks(minimum: 0, until: .normal) == NodeChecks())
        await admin.close()
    }
}
