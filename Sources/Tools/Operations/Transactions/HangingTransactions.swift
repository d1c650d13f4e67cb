internal import MillraceClient
package import MillraceClientCore
internal import MillraceProtocol

/// The result of `transaction find-hanging`.
package struct HangingTransactions: Sendable {
    /// A transaction that is open in a partition but unknown to its coordinator.
    package struct Entry: Sendable {
        package let partition: NamedPartition
        package let producerID: Int64
        package let producerEpoch: Int32
        package let startOffset: Int64
        package let lastRecordMs: Int64
    }

    package var entries: [Entry] = []
    /// The partitions whose leader did not return its producer state.
    package var unchecked: [NamedPartition] = []

    package var json: JSONValue {
        .list(
            entries.map {
                .object([
                    ("topic", .text($0.partition.topic)),
                    ("partition", JSONValue($0.partition.index)),
                    ("producer_id", JSONValue($0.producerID)),
                    ("producer_epoch", JSONValue($0.producerEpoch)),
                    ("start_offset", JSONValue($0.startOffset)),
                    ("last_record_ms", JSONValue($0.lastRecordMs)),
                ])
            })
    }
}

extension ClusterOperations {
    /// Finds hanging transactions whose last record is not later than `latestMs` since 1970.
    ///
    /// `selection` maps topics to partitions, where nil selects all partitions. An empty
    /// selection checks all topics.
    package func findHangingTransactions(
        in selection: [String: [Int32]?], lastRecordUntil latestMs: Int64
    ) async throws(OperationError) -> HangingTransactions {
        let topics =
            selection.isEmpty
            ? try await request { () async throws(ClientError) in try await admin.listTopics() }
            : try await existingTopics(selection.keys.sorted())
        let partitions = topics.flatMap { topic in
            let name = topic.name ?? ""
            let chosen = (selection[name] ?? nil) ?? topic.partitions.map(\.partitionIndex)
            return chosen.map { NamedPartition(name, $0) }
        }
        let states = try await request { () async throws(ClientError) in
            try await admin.producers(of: partitions)
        }
        var result = HangingTransactions()
        for partition in states.keys.sorted() {
            guard case .success(let producers)? = states[partition] else {
                result.unchecked.append(partition)
                continue
            }
            for producer in producers
            where producer.currentTxnStartOffset >= 0 && producer.lastTimestamp <= latestMs {
                let isHanging = try await request { () async throws(ClientError) in
                    try await admin.isHanging(producer, in: partition)
                }
                guard isHanging else { continue }
                result.entries.append(
                    HangingTransactions.Entry(
                        partition: partition, producerID: producer.producerId,
                        producerEpoch: producer.producerEpoch,
                        startOffset: producer.currentTxnStartOffset,
                        lastRecordMs: producer.lastTimestamp))
            }
        }
        return result
    }
}
