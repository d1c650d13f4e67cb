internal import MillraceBase

// The size limit of a group's records follows `max.message.bytes` of `__consumer_offsets`.
extension GroupCoordinator {
    private static let batchHeaderBytes = 61
    private static let sizeWarningInterval = Duration.seconds(60)

    /// The maximum size of the records in one batch.
    var appendBytesMax: Int {
        environment.map { $0.messageBytesMax - Self.batchHeaderBytes } ?? settings.appendBytesMax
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
