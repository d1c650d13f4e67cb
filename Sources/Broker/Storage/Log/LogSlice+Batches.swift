package import MillraceBase
package import MillraceRecords

extension LogSlice {
    /// Calls `body` with the header and file position of each whole batch, until it returns false.
    package func forEachHeader(_ body: (RecordBatchHeader, Int64) -> Bool) throws(FileFault) {
        let end = position + Int64(byteCount)
        var scanner = BatchScanner(file, from: position, to: end, chunk: RecordBatchHeader.size)
        var readsAhead = false
        while case .batch(let header, let place) = try scanner.nextHeader(), body(header, place) {
            // Small batches are read in chunks. Only the headers of large batches are copied.
            let next = place + Int64(header.byteCount)
            guard !readsAhead, header.byteCount < 4 << 10, next < end else { continue }
            scanner = BatchScanner(file, from: next, to: end, chunk: 32 << 10)
            readsAhead = true
        }
    }

    /// The batches at these file positions, of which the first has `baseOffset`.
    package func part(_ positions: Range<Int64>, baseOffset: Offset) -> LogSlice {
        LogSlice(
            file: file, position: positions.lowerBound, byteCount: positions.count,
            baseOffset: baseOffset, segmentBaseOffset: segmentBaseOffset, endsSegment: false)
    }
}
