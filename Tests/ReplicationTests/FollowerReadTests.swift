import MillraceBase
import Replication
import Storage
import Testing

/// Where a leader ends a read that reaches its size limit.
struct FollowerReadTests {
    private static let batchCount = 150
    private static let batchRecords = 5

    private let leader: TestReplica
    private let batchBytes: Int

    init() throws {
        // Every batch after the first is indexed. The index is partly on disk and partly in memory.
        var config = LogConfig()
        config.indexIntervalBytes = 1
        leader = try TestReplica(1, config: config)
        try leader.assign(leader: 1, epoch: 4, change: 0, replicas: [1], isr: [1])
        for _ in 0..<Self.batchCount { try leader.written(try leader.append(Self.batchRecords)) }
        batchBytes = Int(leader.partition.byteCount) / Self.batchCount
    }

    private func read(
        batch: Int, maxBytes: Int, as reader: LogReader = .replica
    ) throws -> LogSlice {
        let offset = Offset(Int64(batch * Self.batchRecords))
        return try #require(
            try leader.partition.read(
                from: offset, maxBytes: maxBytes, minOneBatch: true, as: reader))
    }

    @Test(arguments: [0, 1, 70])
    func followerReceivesOnlyWholeBatches(extraBytes: Int) throws {
        try #require(extraBytes < batchBytes)
        for batch in 0..<Self.batchCount - 3 {
            let slice = try read(batch: batch, maxBytes: 2 * batchBytes + extraBytes)
            #expect(slice.position == Int64(batch * batchBytes))
            #expect(slice.byteCount == 2 * batchBytes)
            #expect(slice.isTrimmed)
        }
    }

    @Test func firstBatchIsWholeEvenIfItExceedsTheLimit() throws {
        #expect(try read(batch: 3, maxBytes: 1).byteCount == batchBytes)
    }

    @Test func readToTheLogEndIsNotTrimmed() throws {
        let slice = try read(batch: Self.batchCount - 2, maxBytes: 1 << 20)
        #expect(slice.byteCount == 2 * batchBytes)
        #expect(!slice.isTrimmed)
    }

    @Test func consumerStillReceivesAPartialBatch() throws {
        let slice = try read(batch: 3, maxBytes: batchBytes + 70, as: .consumer)
        #expect(slice.byteCount == batchBytes + 70)
        #expect(!slice.isTrimmed)
    }
}
