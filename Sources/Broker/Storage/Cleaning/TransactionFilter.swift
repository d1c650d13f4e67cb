import MillraceBase
import MillraceRecords

/// Follows the transactions of what is cleaned: data of aborted ones go, and so do markers behind
/// which no data are left (KIP-98; Kafka's rules).
struct TransactionFilter {
    private struct Aborted {
        var transaction: AbortedTransaction
        /// Whether data of it were met.
        var hasData = false
    }

    /// Those that begin later, the last first.
    private var later: [AbortedTransaction]
    private var aborted: [Int64: Aborted] = [:]
    /// Producers with data of a transaction that was not ended yet, and not aborted.
    private var open: Set<Int64> = []
    /// Of the segments that were read: what the new indexes say.
    private(set) var kept: [AbortedTransaction] = []

    init(_ transactions: [AbortedTransaction]) {
        later = transactions.sorted { $0.firstOffset > $1.firstOffset }
    }

    /// Begins a new segment: what was kept belongs to the former.
    mutating func takeKept() -> [AbortedTransaction] {
        defer { kept = [] }
        return kept
    }

    private mutating func advance(to offset: Offset) {
        while let next = later.last, next.firstOffset <= offset {
            later.removeLast()
            if aborted[next.producerID] == nil {
                aborted[next.producerID] = Aborted(transaction: next)
            }
        }
    }

    /// Whether a batch of data belongs to an aborted transaction.
    mutating func isAborted(_ header: RecordBatchHeader) -> Bool {
        advance(to: header.lastOffset)
        guard header.attributes.isTransactional else { return false }
        if aborted[header.producerID] != nil {
            aborted[header.producerID]?.hasData = true
            return true
        }
        open.insert(header.producerID)
        return false
    }

    /// Whether a marker speaks of a transaction of which no data were met.
    /// - Parameter isCommit: nil if it is no marker that is known here: it stays.
    /// - Throws: `.corrupt` if no index names a transaction that was aborted: its data were taken
    ///   for committed.
    mutating func isIdle(
        marker header: RecordBatchHeader, isCommit: Bool?
    ) throws(RecordsError) -> Bool {
        advance(to: header.lastOffset)
        switch isCommit {
        case nil: return false
        case true: return open.remove(header.producerID) == nil
        case false:
            guard let ended = aborted.removeValue(forKey: header.producerID) else {
                guard open.remove(header.producerID) == nil else {
                    throw .corrupt("abort marker has no entry in the transaction index")
                }
                return true
            }
            guard ended.hasData else { return true }
            kept.append(ended.transaction)
            return false
        }
    }
}
