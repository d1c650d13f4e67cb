internal import Glibc
internal import MillraceBase
package import MillraceClientCore
internal import MillraceProtocol

/// An open transaction that hides all later records of a partition from `read_committed` readers.
package struct BlockingTransaction: Hashable, Sendable {
    package let partition: NamedPartition
    /// The offset of its first record there.
    package let offset: Int64
    package let producerID: Int64
    /// Nil if this client may not describe it, or no coordinator knows it.
    package var transactionalID: String?
    /// How long it has been open, if that is known.
    package var age: Duration?

    package var description: String {
        let owner =
            transactionalID.map { "transactional id '\($0.escapedForDisplay())'" }
            ?? "producer \(producerID)"
        let duration = age.map { " for \($0.components.seconds) s" } ?? ""
        return "a transaction of \(owner) has been open\(duration) and holds back the records of "
            + "\(partition) from offset \(offset); they are read when it commits, aborts or times "
            + "out (see `millrace transaction list`)"
    }
}

extension Admin {
    /// The earliest transaction of each partition that stays open for a second. It returns sooner
    /// if there is none.
    package func blockingTransactions(
        in partitions: [NamedPartition]
    ) async throws(ClientError) -> [BlockingTransaction] {
        var open = try await earliestTransactions(in: partitions)
        for delay in [50, 150, 800] where !open.isEmpty {
            try? await Task.sleep(for: .milliseconds(delay))
            open.formIntersection(try await earliestTransactions(in: open.map(\.partition)))
        }
        guard !open.isEmpty else { return [] }
        var found = open.sorted { $0.partition < $1.partition }
        for (_, listed) in (try? await listTransactions(producerIDs: found.map(\.producerID))) ?? []
        {
            let start = try? await describeTransaction(listed.transactionalId)?
                .transactionStartTimeMs
            for index in found.indices where found[index].producerID == listed.producerId {
                found[index].transactionalID = listed.transactionalId
                guard let start, start > 0 else { continue }
                found[index].age = .seconds(max(Int64(time(nil)) - start / 1000, 0))
            }
        }
        // One transaction often spans many partitions.
        var seen: Set<Int64> = []
        return found.filter { seen.insert($0.producerID).inserted }
    }

    private func earliestTransactions(
        in partitions: [NamedPartition]
    ) async throws(ClientError) -> Set<BlockingTransaction> {
        guard !partitions.isEmpty else { return [] }
        let found = try await producers(of: partitions).compactMap { partition, result in
            ((try? result.get()) ?? []).filter { $0.currentTxnStartOffset >= 0 }
                .min { $0.currentTxnStartOffset < $1.currentTxnStartOffset }
                .map {
                    BlockingTransaction(
                        partition: partition, offset: $0.currentTxnStartOffset,
                        producerID: $0.producerId)
                }
        }
        return Set(found)
    }
}
