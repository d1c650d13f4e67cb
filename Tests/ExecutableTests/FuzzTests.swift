import Foundation
import MillraceBase
import MillraceProtocol
import MillraceRecords
import TestSupport
import Testing

/// Frames that no client would send, against a live node: each is answered or its connection
/// closed, memory stays bounded, the process lives and serves.
struct FuzzTests {
    @Test func hostileFramesAreAnsweredOrTheirConnectionsClosed() async throws {
        try await fuzz(seed: 1) { sent, _ in sent < 3000 }
    }

    @Test(.soak)
    func soakHostileFrames() async throws {
        let length = Soak.length
        let seed = UInt64(Date.now.timeIntervalSince1970)
        try await fuzz(seed: seed) { _, elapsed in elapsed < length }
    }

    private func fuzz(seed: UInt64, while goesOn: (Int, Duration) -> Bool) async throws {
        let node = try await LocalNode.start(tls: false)
        do {
            try attack(node, seed: seed, while: goesOn)
        } catch {
            await node.remove()
            throw error
        }
        await node.remove()
    }

    private func attack(
        _ node: LocalNode, seed: UInt64, while goesOn: (Int, Duration) -> Bool
    ) throws {
        let port = try #require(node.plaintext.split(separator: ":").last.flatMap { UInt16($0) })
        let attack = FrameAttack(port: port, processes: [try node.processID()])
        try attack.ask(createTopic())
        let bombs = try [CompressionCodec.gzip, .snappy, .lz4, .zstd].map { try bomb($0) }
        try attack.run(
            FrameFuzzer(
                seed: seed, recordings: try recordings(), bombs: bombs, vocabulary: ["fuzz", "g"]),
            seed: seed, while: goesOn)
    }

    private func createTopic() throws -> [UInt8] {
        var topic = CreateTopicsRequest.Topic()
        (topic.name, topic.numPartitions, topic.replicationFactor) = ("fuzz", 1, 1)
        var request = CreateTopicsRequest()
        (request.topics, request.timeoutMs) = ([topic], 10_000)
        return try FrameAttack.frame(request, .createTopics, 7)
    }

    /// A Produce request of some hundred kilobytes whose record is of 128 MiB.
    private func bomb(_ codec: CompressionCodec) throws -> [UInt8] {
        var builder = BatchBuilder(capacity: 130 << 20)
        builder.append(
            timestamp: Timestamp(rawValue: 1_735_689_600_000), key: nil,
            value: [UInt8](repeating: 0, count: 128 << 20))
        var partition = ProduceRequest.TopicData.PartitionData()
        partition.records = .bytes(builder.finish(codec: codec))
        var topic = ProduceRequest.TopicData()
        (topic.name, topic.partitionData) = ("fuzz", [partition])
        var request = ProduceRequest()
        (request.acks, request.timeoutMs, request.topicData) = (-1, 10_000, [topic])
        return try FrameAttack.frame(request, .produce, 9)
    }

    private func recordings() throws -> [[UInt8]] {
        try Recordings.trafficFiles().flatMap { file in
            let packed = try Data(contentsOf: file)
            let text = try packed.withUnsafeBytes {
                try CodecContexts().decompress($0, codec: .zstd, limit: 64 << 20)
            }
            return try Recordings.frames(of: text, file: file.lastPathComponent)
                .filter(\.isRequest).map(\.bytes)
        }
    }
}
