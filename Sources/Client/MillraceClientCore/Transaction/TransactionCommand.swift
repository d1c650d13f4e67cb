/// What a transactional producer is told to do. One at a time.
package enum TransactionCommand: Equatable, Sendable {
    /// Gets the id that batches carry. What an earlier producer of the same transactional id left
    /// open is aborted, and that producer writes no more (KIP-98).
    case initialize
    case begin
    /// Offsets of the next records that a group is to read: they are committed with the rest.
    case sendOffsets([NamedPartition: CommittedOffset], GroupMembership)
    /// Sends what waits, then makes it visible, all of it or nothing.
    case commit
    /// Drops what waits; nobody who reads what is committed sees the rest.
    case abort
}

/// Who a consumer is in its group. Offsets are taken of the present generation only, so that two
/// consumers do not process the same records (KIP-447).
package struct GroupMembership: Hashable, Sendable {
    package var groupID: String
    package var generation: Int32
    package var memberID: String
    package var instanceID: String?

    package init(
        groupID: String, generation: Int32 = -1, memberID: String = "", instanceID: String? = nil
    ) {
        (self.groupID, self.generation) = (groupID, generation)
        (self.memberID, self.instanceID) = (memberID, instanceID)
    }
}
