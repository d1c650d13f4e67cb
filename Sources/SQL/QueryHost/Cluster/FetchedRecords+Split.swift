package import MillraceClientCore
internal import MillraceRecords

extension FetchedRecords {
    /// One part for each batch. Damaged bytes stay in the last part, whose reader reports them.
    /// - Parameter minBytes: smaller batches stay together with the next ones.
    package func split(minBytes: Int = 0) -> [FetchedRecords] {
        var parts = [FetchedRecords]()
        var rest = self
        bytes.withUnsafeBytes { bytes in
            var batches = BatchIterator(bytes)
            var start = 0
            while let (header, batch) = try? batches.next() {
                // The last offset decides what is dropped. Usually the count confirms it.
                let isConfirmed = header.lastOffsetDelta == header.recordCount &- 1
                guard isConfirmed || (try? header.checkCRC(batch)) != nil else { break }

                if header.nextOffset <= rest.from { start = batches.position }
                guard batches.position - start >= max(minBytes, 1) else { continue }
                var part = rest
                part.bytes = Array(bytes[start..<batches.position])
                part.next = header.nextOffset
                start = batches.position
                rest.from = part.next
                parts.append(part)
            }
            rest.bytes = Array(bytes[start...])
        }
        return rest.bytes.isEmpty && rest.from >= next ? parts : parts + [rest]
    }
}
