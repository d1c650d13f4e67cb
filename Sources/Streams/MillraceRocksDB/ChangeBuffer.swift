internal import MillraceStreams

/// Changes that are not written yet. A nil value deletes its key.
struct ChangeBuffer {
    private let encoded = StoreKey()

    var byteCount: Int { encoded.bytes.count }

    func append(_ key: Bytes, _ value: Bytes?) {
        encoded.append(key: key).append(byte: value == nil ? 0 : 1)
        if let value { encoded.append(key: value) }
    }

    func forEach<Failure>(_ body: (Bytes, Bytes?) throws(Failure) -> Void) throws(Failure) {
        defer { withExtendedLifetime(encoded) {} }
        var reader = StoreKeyReader(encoded.bytes)
        while !reader.rest.isEmpty {
            let key = reader.key()
            try body(key, reader.byte() == 0 ? nil : reader.key())
        }
    }

    /// The changes in the order of their keys, which a memtable inserts several times faster. Those
    /// of one key keep their order.
    func sortedBatch() -> WriteBatch {
        defer { withExtendedLifetime(encoded) {} }
        var changes: [(key: Bytes, value: Bytes?)] = []
        forEach { changes.append(($0, $1)) }
        changes.sort { compareBytes($0.key, $1.key) < 0 }
        let batch = WriteBatch()
        for (key, value) in changes { batch.set(key, value) }
        return batch
    }
}
