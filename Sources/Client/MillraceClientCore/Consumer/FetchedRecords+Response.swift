package import MillraceBase
package import MillraceProtocol
package import MillraceRecords

extension FetchedRecords {
    /// Takes the complete batches of one partition of a fetch response, without those of the
    /// aborted transactions that it lists. Returns nil if no complete batch reaches `from`.
    package init?(
        _ response: FetchResponse.Response.Partition, of partition: NamedPartition, from: Offset
    ) throws(RecordsError) {
        guard case .bytes(var bytes)? = response.records else { return nil }
        let extent = try FetchedExtent.of(bytes, from: from)
        guard let next = extent.next, next > from else { return nil }
        if extent.byteCount < bytes.count { bytes = Array(bytes[..<extent.byteCount]) }
        if let aborted = response.abortedTransactions, !aborted.isEmpty {
            bytes = try CommittedBatches.of(bytes, aborted: aborted)
        }
        self.init(
            partition: partition, from: from, next: next, bytes: bytes,
            highWatermark: Offset(response.highWatermark))
    }
}
