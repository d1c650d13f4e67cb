internal import MillraceBase
internal import MillraceRecords
internal import Replication
internal import Storage

/// What one replica of a compacted partition says of each key: the last record that is committed.
struct LastWords {
    private struct Word {
        var offset: Int64
        /// nil: the key is deleted.
        var value: [UInt8]?
    }

    private var words: [[UInt8]: Word] = [:]
    /// Of transactions that were not ended yet, by producer.
    private var open: [Int64: [(key: [UInt8], word: Word)]] = [:]

    init(of partition: Partition) throws {
        var next = partition.startOffset
        while let slice = try partition.read(
            from: next, maxBytes: 1 << 20, minOneBatch: true, as: .replica)
        {
            let start = next
            try slice.bytes().withUnsafeBytes { bytes in
                var iterator = BatchIterator(bytes)
                while let (header, batch) = try iterator.next() {
                    next = max(next, header.nextOffset)
                    try take(header, batch)
                }
            }
            if next == start { return }
        }
    }

    /// The keys that are there, with their values.
    var living: [[UInt8]: [UInt8]] { words.compactMapValues(\.value) }

    private mutating func take(
        _ header: RecordBatchHeader, _ batch: UnsafeRawBufferPointer
    ) throws {
        let payload = UnsafeRawBufferPointer(
            rebasing: batch[RecordBatchHeader.size..<header.byteCount])
        var records = RecordIterator(payload: payload, count: header.recordCount)
        while let record = try records.next() {
            guard let key = record.key.map(Array.init) else { continue }
            let word = Word(
                offset: header.baseOffset.rawValue + Int64(record.offsetDelta),
                value: record.value.map(Array.init))
            if header.attributes.isControl {
                let ended = open.removeValue(forKey: header.producerID) ?? []
                // Version and kind, of two bytes each: 1 is a commit.
                if key.count >= 4, key[3] == 1 { for (key, word) in ended { say(word, of: key) } }
            } else if header.attributes.isTransactional {
                open[header.producerID, default: []].append((key, word))
            } else {
                say(word, of: key)
            }
        }
    }

    private mutating func say(_ word: Word, of key: [UInt8]) {
        guard word.offset > words[key]?.offset ?? -1 else { return }
        words[key] = word
    }
}
