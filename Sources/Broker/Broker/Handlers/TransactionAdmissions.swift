internal import Coordinators
internal import MillraceBase
internal import MillraceProtocol
internal import MillraceRecords
internal import Replication
internal import Storage

/// A producer that writes to a partition as part of its transaction.
struct TransactionClaim: Hashable {
    /// The transactional id.
    var id: String
    var producerID: Int64
    var producerEpoch: Int16
    /// Whether the partition joins the transaction by this (transaction.version 2); else it must
    /// have been added before.
    var joins: Bool

    static func == (left: Self, right: Self) -> Bool {
        left.id.hasSameBytes(as: right.id) && left.producerID == right.producerID
            && left.producerEpoch == right.producerEpoch && left.joins == right.joins
    }
}

/// Lets a transaction's writes into a partition of this shard once its coordinator knows that the
/// partition is part of it: else nobody would end there what a late batch begins (KIP-890).
///
/// Writes of one producer wait in their order meanwhile. Once its transaction is open here nobody
/// is asked any more.
final class TransactionAdmissions {
    private struct Key: Hashable {
        var partition: TopicPartition
        var producerID: Int64
    }

    private struct Waiting {
        let claim: TransactionClaim
        let bytes: Int
        let then: (Shard, ErrorCode) -> Void
    }

    /// What is known of the first who waits.
    private enum Answer {
        case none
        case asked
        /// A transaction of the producer was, or may have been, ended here since the coordinator
        /// was asked: what it says may be about that one.
        case outdated
        case given(ErrorCode)
    }

    private final class Gate {
        var waiting = Deque<Waiting>()
        var answer = Answer.none
        var askedAt = Instant.zero
        var isOpening = false

        func outdate() { if case .asked = answer { answer = .outdated } }

        func isOverdue(at now: Instant) -> Bool {
            guard askedAt + TransactionAdmissions.timeout < now else { return false }
            return switch answer {
            case .asked, .outdated: true
            case .none, .given: false
            }
        }
    }

    /// The first batch that was refused, and did not come again: those behind it must not be taken
    /// for the producer's first.
    private struct Missing {
        var epoch: Int16
        var sequence: Int32
    }

    let checks = CoordinatorChecks(timeout: TransactionAdmissions.timeout)
    private var gates: [Key: Gate] = [:]
    private var missing: [Key: Missing] = [:]
    private var bytes = 0
    private var count = 0
    /// When it is looked again who has waited too long.
    private var lookAt = Instant.zero

    /// So much may wait on a shard; what is more is to be sent again.
    private static let bytesMax = 64 << 20
    private static let countMax = 10_000
    /// Whoever waits for a coordinator that is silent for longer is refused, and sends again.
    private static let timeout = Duration.seconds(10)
    private static let lookInterval = Duration.seconds(1)

    /// Whether a write may be carried out at once.
    func isOpen(
        _ claim: TransactionClaim, at id: TopicPartition, _ partition: Partition
    ) -> Bool {
        partition.hasOpenTransaction(producer: claim.producerID, epoch: claim.producerEpoch)
            && (gates.isEmpty || gates[Key(partition: id, producerID: claim.producerID)] == nil)
    }

    /// Whether a batch is to be checked by `isPremature`.
    var hasRefused: Bool { !missing.isEmpty }

    /// Whether a batch comes before one that was refused when it was to begin a transaction, and is
    /// on its way again.
    func isPremature(_ header: RecordBatchHeader, at partition: Partition) -> Bool {
        let key = Key(partition: partition.id, producerID: header.producerID)
        guard let first = missing[key] else { return false }
        // One that was sent earlier says nothing of the missing one.
        if first.epoch == header.producerEpoch, header.baseSequence < first.sequence {
            return false
        }
        guard first.epoch == header.producerEpoch, header.baseSequence > first.sequence,
            // It may have come to another leader meanwhile. A producer that has no transactional id
            // should never have begun one.
            !header.attributes.isTransactional
                || !partition.log.has(first.sequence, of: header.producerID, epoch: first.epoch)
        else {
            missing[key] = nil
            return false
        }
        return true
    }

    /// A batch that was to begin a transaction was refused.
    func refused(_ header: RecordBatchHeader, at partition: TopicPartition) {
        // Without a sequence it never comes: all others would wait for it.
        guard header.baseSequence >= 0 else { return }
        let key = Key(partition: partition, producerID: header.producerID)
        let (epoch, sequence) = (header.producerEpoch, header.baseSequence)
        if let known = missing[key], known.epoch == epoch, known.sequence <= sequence { return }
        if missing.count >= Self.countMax { missing = [:] }
        missing[key] = Missing(epoch: epoch, sequence: sequence)
    }

    /// - Parameters:
    ///   - bytes: what is kept while it waits.
    ///   - then: is told `.none` to carry out the write at once, or why it is refused.
    func admit(
        _ claim: TransactionClaim, to partition: TopicPartition, bytes: Int, _ shard: Shard,
        then: @escaping (Shard, ErrorCode) -> Void
    ) {
        refuseOverdue(shard)
        let key = Key(partition: partition, producerID: claim.producerID)
        guard self.bytes + bytes <= Self.bytesMax, count < Self.countMax else {
            return then(shard, .notEnoughReplicas)
        }
        let gate = gates[key] ?? Gate()
        // Each repeat of a batch would wait as well.
        if gate.isOverdue(at: shard.now.instant) { return then(shard, .notEnoughReplicas) }
        self.bytes += bytes
        count += 1
        gates[key] = gate
        gate.waiting.append(Waiting(claim: claim, bytes: bytes, then: then))
        open(gate, key, shard)
    }

    /// This node's own coordinator says nothing before its change is committed, which may take
    /// hours, and what waits for it fills the room of all.
    private func refuseOverdue(_ shard: Shard) {
        let now = shard.now.instant
        guard !gates.isEmpty, now >= lookAt else { return }
        lookAt = now + Self.lookInterval
        let overdue = gates.filter { $0.value.isOverdue(at: now) }.sorted {
            ($0.key.producerID, $0.key.partition) < ($1.key.producerID, $1.key.partition)
        }
        for (_, gate) in overdue {
            while !gate.waiting.isEmpty { finish(gate, .notEnoughReplicas, shard) }
        }
    }

    /// A producer's transaction was ended in a partition.
    func ended(_ producerID: Int64, at partition: TopicPartition) {
        let key = Key(partition: partition, producerID: producerID)
        if !missing.isEmpty { missing[key] = nil }
        gates[key]?.outdate()
    }

    /// Another term of a partition's leadership begins: others may have ended transactions in it.
    func termChanged(of partition: TopicPartition) {
        for (key, gate) in gates where key.partition == partition { gate.outdate() }
    }

    /// Lets in who waits, until an answer must be awaited.
    private func open(_ gate: Gate, _ key: Key, _ shard: Shard) {
        // An answer may come before the question returns.
        guard !gate.isOpening else { return }
        gate.isOpening = true
        defer { gate.isOpening = false }
        while let first = gate.waiting.first {
            switch gate.answer {
            case .asked, .outdated: return
            case .given(let code):
                gate.answer = .none
                while gate.waiting.first?.claim == first.claim { finish(gate, code, shard) }
            case .none:
                if isOpen(first.claim, key.partition, shard) {
                    finish(gate, .none, shard)
                } else {
                    (gate.answer, gate.askedAt) = (.asked, shard.now.instant)
                    checks.ask(first.claim, key.partition, shard) { [self] shard, code in
                        let rules = shard.identity.brokenRules.transactions
                        if case .outdated = gate.answer, !rules.contains(.trustOvertaken) {
                            // Where the next transaction has the same epoch, nothing tells of which
                            // one it is. Whoever still wants it written sends it again.
                            gate.answer = first.claim.joins ? .none : .given(.notEnoughReplicas)
                        } else {
                            gate.answer = .given(code)
                        }
                        open(gate, key, shard)
                    }
                }
            }
        }
        gates[key] = nil
    }

    private func isOpen(
        _ claim: TransactionClaim, _ id: TopicPartition, _ shard: Shard
    ) -> Bool {
        shard.replica(id)?.hasOpenTransaction(
            producer: claim.producerID, epoch: claim.producerEpoch) ?? false
    }

    private func finish(_ gate: Gate, _ code: ErrorCode, _ shard: Shard) {
        guard let first = gate.waiting.popFirst() else { return }
        bytes -= first.bytes
        count -= 1
        first.then(shard, code)
    }
}
