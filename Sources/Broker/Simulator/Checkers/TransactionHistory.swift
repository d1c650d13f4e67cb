internal import MillraceBase

/// What producers were told of their transactions, and what readers saw of them. Each is there
/// whole or not at all; nobody reads what may yet be aborted; who was replaced commits nothing
/// more; offsets are committed with their transaction; and a compacted log keeps the last word of
/// what is committed.
final class TransactionHistory {
    struct Transaction {
        /// The number of its transactional id.
        var producer: Int
        /// Those that have a record of it.
        var partitions: Set<PartitionID>
        /// What its record in the compacted topic is about.
        var key: String
        /// Whether that record deletes the key.
        var isDeletion: Bool
        /// Where that record is, as far as is known.
        var place: Int64?
        /// Whether a commit was asked for.
        var mayCommit = false
        /// nil where nobody was told.
        var isCommitted: Bool?
    }

    private unowned let world: World
    /// By number.
    private(set) var transactions: [Transaction] = []
    /// By reader and transaction.
    private var seen: [Int: [Int: Set<PartitionID>]] = [:]
    /// The newest epoch that a producer of each transactional id was given as it took that over.
    private var epochs: [Int: Int16] = [:]
    private(set) var commits = 0
    private(set) var reads = 0

    init(_ world: World) { self.world = world }

    // MARK: Producers

    /// - Returns: its number.
    func begin(_ transaction: Transaction) -> Int {
        transactions.append(transaction)
        return transactions.count - 1
    }

    /// A producer was given its transactional id.
    func took(over producer: Int, epoch: Int16) {
        epochs[producer] = max(epochs[producer] ?? 0, epoch)
    }

    /// Whether another producer of the id was given a later epoch.
    func isReplaced(_ producer: Int, epoch: Int16) -> Bool { epoch < epochs[producer] ?? 0 }

    /// The record of a transaction in the compacted topic is there.
    func wroteWord(_ number: Int, at offset: Int64) {
        // −1: a repeat of what was written before.
        if offset >= 0 { transactions[number].place = offset }
    }

    func askedToCommit(_ number: Int) { transactions[number].mayCommit = true }

    /// - Parameter wasReplaced: when it asked for that.
    func ended(_ number: Int, isCommitted: Bool, wasReplaced: Bool) {
        if isCommitted, wasReplaced {
            world.violated("a fenced producer cannot commit", "transaction \(number)")
        }
        if isCommitted { commits += 1 }
        settle(number, isCommitted)
    }

    private func settle(_ number: Int, _ isCommitted: Bool) {
        if let known = transactions[number].isCommitted, known != isCommitted {
            world.violated(
                "a transaction has one outcome",
                "\(number) was committed: \(known), then \(isCommitted)")
        }
        transactions[number].isCommitted = isCommitted
        guard !isCommitted, let reader = seen.keys.sorted().first(where: { isSeen(number, by: $0) })
        else { return }
        world.violated("aborted records are not read", "transaction \(number) by \(reader)")
    }

    private func isSeen(_ number: Int, by reader: Int) -> Bool { seen[reader]?[number] != nil }

    /// A producer that has no open transaction looks for what its group has committed: the number
    /// of its last transaction. So it is known, too, what became of those that had no answer.
    func found(_ offset: Int64, of producer: Int) {
        let own = transactions.indices.filter {
            transactions[$0].producer == producer && transactions[$0].mayCommit
        }
        let last = own.last { transactions[$0].isCommitted == true }
        let isPossible =
            offset < 0
            ? last == nil
            : own.contains(Int(offset)) && offset >= last ?? 0
                && transactions[Int(offset)].isCommitted != false
        guard isPossible else {
            return world.violated(
                "offsets are committed with their transaction",
                "producer \(producer): found \(offset), last committed \(last ?? -1)")
        }
        for number in own
        where transactions[number].isCommitted == nil && Int64(number) >= offset {
            settle(number, Int64(number) == offset)
        }
    }

    // MARK: Readers

    /// A reader of what is committed has a record.
    func read(_ number: Int, in partition: PartitionID, by reader: Int) {
        reads += 1
        guard check(number, "\(partition)") else { return }
        if seen[reader, default: [:]][number, default: []].insert(partition).inserted { return }
        world.violated("each record appears exactly once", "\(partition): transaction \(number)")
    }

    private func check(_ number: Int, _ place: String) -> Bool {
        guard transactions.indices.contains(number) else {
            world.violated("records are not corrupted", "\(place): transaction \(number)")
            return false
        }
        if transactions[number].isCommitted == false {
            world.violated("aborted records are not read", "\(place): transaction \(number)")
        } else if !transactions[number].mayCommit {
            world.violated("uncommitted records are not read", "\(place): transaction \(number)")
        }
        return true
    }

    /// The transactions that had the last word on each key, of those whose records' places are
    /// known.
    func lastWords() -> [String: Int] {
        var words: [String: Int] = [:]
        for (number, transaction) in transactions.enumerated()
        where transaction.isCommitted == true && transaction.place != nil {
            words[transaction.key] = number
        }
        return words
    }

    /// A reader went through a compacted partition, from its start to its end.
    /// - Parameters:
    ///   - found: the last that it has of each key; nil is a deletion.
    ///   - words: those with keys of the partition that were known before.
    func scanned(_ partition: PartitionID, _ found: [String: Int?], since words: [String: Int]) {
        for case let number? in found.values.sorted(by: { $0 ?? -1 < $1 ?? -1 }) {
            _ = check(number, "\(partition)")
        }
        for (key, word) in words.sorted(by: { $0.key < $1.key }) {
            let kept = found[key].flatMap { $0 }
            let isRight = transactions[word...].enumerated().contains { index, transaction in
                transaction.key == key && transaction.mayCommit && transaction.isCommitted != false
                    && (transaction.isDeletion ? kept == nil : kept == word + index)
            }
            guard !isRight else { continue }
            world.violated(
                "a compacted log keeps the latest value of every key",
                "\(partition), \(key): found \(kept ?? -1), last committed \(word)")
        }
    }

    /// When nothing is wrong any more, every reader has all of each transaction, or nothing.
    func judge(readers: Int) {
        for (number, transaction) in transactions.enumerated() {
            for reader in 0..<readers {
                let places = seen[reader]?[number] ?? []
                let isWhole = places == transaction.partitions
                if isWhole || places.isEmpty && transaction.isCommitted != true { continue }
                world.violated(
                    "transactions are atomic",
                    "\(number), committed: \(String(describing: transaction.isCommitted)): reader "
                        + "\(reader) read it from \(places.sorted()), expected "
                        + "\(transaction.partitions.sorted())")
            }
        }
    }
}
