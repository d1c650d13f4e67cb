internal import MillraceBase
internal import MillraceProtocol

// The size limit of a group's records follows `max.message.bytes` of `__consumer_offsets`.
extension GroupCoordinator {
    private static let batchHeaderBytes = 61
    private static let sizeWarningInterval = Duration.seconds(60)

    /// The maximum size of the records in one batch.
    var appendBytesMax: Int {
        environment.map { $0.messageBytesMax - Self.batchHeaderBytes } ?? settings.appendBytesMax
    }

    /// Throws if one of the records does not fit into a batch.
    mutating func checkSize(
        of records: [CoordinatorRecord], group id: String, _ now: Moment,
        _ effects: inout [GroupEffect]
    ) throws(GroupError) {
        if let bytes = records.map(\.bytesMax).max(), !fits(bytes, group: id, now, &effects) {
            throw GroupError(
                .unknownServerError,
                "A record of group \(id) needs \(bytes) bytes, and the limit is \(appendBytesMax). "
                    + "Increase max.message.bytes of __consumer_offsets.")
        }
    }

    /// Whether a record fits into a batch. If not, warns at most once per group and minute.
    mutating func fits(
        _ bytes: Int, group: String, _ now: Moment, _ effects: inout [GroupEffect]
    ) -> Bool {
        guard bytes > appendBytesMax else { return true }
        sizeWarnings.removeAll { now.instant - $0 >= Self.sizeWarningInterval }
        guard sizeWarnings[group] == nil else { return false }
        sizeWarnings[group] = now.instant
        let header = Self.batchHeaderBytes
        effects.append(
            .order(
                .warnTooLarge(group: group, bytes: bytes + header, limit: appendBytesMax + header)))
        return false
    }
}
