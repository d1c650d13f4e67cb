internal import MillraceBase
internal import MillraceClientCore

/// Decides which transactions also commit a lane's positions to the job's consumer group.
///
/// A lane restores its positions from the changelog. The group's offsets serve lag monitoring, so a
/// lane that commits every few milliseconds updates them only once per interval.
struct GroupOffsets {
    private let interval: Duration
    /// Positions that the group does not have yet.
    private var unsent: [NamedPartition: Offset] = [:]
    private var notBefore = Instant.zero

    /// - Parameter interval: zero sends the positions with every transaction.
    init(interval: Duration = .zero) { self.interval = interval }

    var isEmpty: Bool { unsent.isEmpty }

    /// When the positions need a transaction of their own, because no batch has carried them.
    var deadline: Instant { isEmpty ? .distantFuture : notBefore + interval }

    mutating func add(_ positions: [NamedPartition: Offset]) { unsent.merge(positions) { $1 } }

    /// Returns the offsets for the transaction that starts now.
    mutating func take(at now: Instant, isFinal: Bool) -> [NamedPartition: CommittedOffset] {
        guard !isEmpty, isFinal || now >= notBefore else { return [:] }
        defer { (unsent, notBefore) = ([:], now + interval) }
        return unsent.mapValues { CommittedOffset(offset: $0) }
    }
}
