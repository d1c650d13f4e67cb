package import MillraceBase
package import MillraceProtocol

/// An item of a Produce request: one partition's batch, for the shard that has the partition.
package struct ProduceItem: Sendable {
    /// Place in the request, counted over all its partitions.
    package var index: Int
    package var partition: TopicPartition
    package var batch: [UInt8]
}

/// The transaction that a Produce request speaks of; its batches say which producer it is.
package struct ProduceTransaction: Sendable {
    package var id: String
    /// Of the request: it decides who adds partitions, and which errors the client knows.
    package var version: Int16
}

/// The items of a Produce request that another shard has.
package struct ProducePart: Sendable {
    package var shard: Int
    package var operation: UInt64
    package var waitsForAll: Bool
    package var transaction: ProduceTransaction?
    package var items: [ProduceItem]
}

/// What became of an item.
package struct ProducePartResult: Sendable {
    package var index: Int
    package var outcome: ProduceOutcome
}

/// The answer for one partition of a Produce request.
package struct ProduceOutcome: Hashable, Sendable {
    package var errorCode = ErrorCode.none
    package var baseOffset: Int64 = -1
    package var logAppendTime: Int64 = -1
    package var logStartOffset: Int64 = -1
    package var message: String?
    package var recordErrors: [ProduceResponse.Response.PartitionResponse.RecordError] = []

    /// The outcome of an acknowledged append.
    package static func appended(
        at baseOffset: Int64, logAppendTime: Int64, logStartOffset: Int64
    ) -> ProduceOutcome {
        ProduceOutcome(
            baseOffset: baseOffset, logAppendTime: logAppendTime, logStartOffset: logStartOffset)
    }

    static func refused(_ code: ErrorCode, _ message: String? = nil) -> ProduceOutcome {
        ProduceOutcome(errorCode: code, message: message)
    }

    /// The coordinator refuses a transaction's batch. Before version 11 clients do not know that
    /// they can abort the transaction and go on (KIP-890).
    static func refused(_ transaction: ProduceTransaction, _ code: ErrorCode) -> ProduceOutcome {
        guard code == .transactionAbortable, transaction.version < 11 else { return .refused(code) }
        return .refused(.invalidTxnState, "Partition was not added to the transaction")
    }
}

extension ProduceResponse.Response.PartitionResponse.RecordError: Hashable {
    package func hash(into hasher: inout Hasher) { hasher.combine(batchIndex) }
}
