internal import MillraceBase

/// The buffered elements of one side of an interval join.
///
/// An entry's key is (bucket, user key, time, sequence). A bucket is a range of time as long as an
/// element's match range, so a lookup scans at most two. Expired buckets are a prefix of the store
/// and are deleted without an index.
final class IntervalBuffer {
    /// Divides time into buckets.
    struct Buckets {
        let length: Int64
        /// The size of an encoded bucket number. Short keys are compared faster.
        let byteCount: Int

        init(within: Int64) {
            length = 2 * within + 1
            let highest = (2 * Timestamp.farthest + 1) / length + 1
            byteCount = (Int64.bitWidth - highest.leadingZeroBitCount + 7) / 8
        }

        func number(of time: Int64) -> Int64 {
            (Timestamp(time).bounded.rawValue + Timestamp.farthest) / length
        }

        /// Resets `key` to a bucket's prefix.
        @discardableResult
        func start(_ key: StoreKey, at number: Int64) -> StoreKey {
            withUnsafeBytes(of: number.bigEndian) { raw in
                let bytes = raw.assumingMemoryBound(to: UInt8.self)
                return key.reset().append(bytes: Bytes(rebasing: bytes.suffix(byteCount)))
            }
        }
    }

    let store: StateStore
    private let buckets: Buckets
    private let (lower, upper, expired) = (StoreKey(), StoreKey(), StoreKey())
    /// The last deleted key. Scans start here, which skips deleted entries on disk.
    private let floor = StoreKey()
    /// All buckets below this one are deleted.
    private var oldest: Int64 = 0
    /// No entry is in a later bucket; nil until the restored store was examined.
    private var knownNewest: Int64?

    init(_ store: StateStore, buckets: Buckets) { (self.store, self.buckets) = (store, buckets) }

    private var newest: Int64 {
        if let knownNewest { return knownNewest }
        var number: Int64 = -1
        store.scan(from: Bytes(start: nil, count: 0), to: nil, reversed: true) { key, _ in
            number = key.prefix(buckets.byteCount).reduce(0) { $0 << 8 | Int64($1) }
            return false
        }
        knownNewest = number
        return number
    }

    /// Builds an entry's key, without its sequence. It is valid until the next call of any method.
    func entryKey(_ key: Bytes, time: Int64) -> StoreKey {
        buckets.start(lower, at: buckets.number(of: time)).append(key: key).append(number: time)
    }

    /// - Returns: the entry's sequence, which is valid until the next call of any method.
    func insert(_ value: Bytes, key: Bytes, time: Int64) -> Bytes {
        knownNewest = max(newest, buckets.number(of: time))
        let entry = entryKey(key, time: time)
        let count = entry.bytes.count
        store.makeUnique(entry)
        store.put(entry.bytes, value, isNew: true)
        return Bytes(rebasing: entry.bytes[count...])
    }

    /// Calls `body` with the entries of a key in a range of time, until it returns false.
    /// - Parameter cursor: entries with a lower store key are skipped.
    func scan(
        _ key: Bytes, times: ClosedRange<Int64>, from cursor: Bytes?,
        _ body: (_ entry: Bytes, _ time: Int64, _ sequence: Bytes, _ value: Bytes) -> Bool
    ) {
        let last = min(buckets.number(of: times.upperBound), newest)
        var (number, continues) = (buckets.number(of: times.lowerBound), true)
        while continues, number <= last {
            let timeOffset = buckets.start(lower, at: number).append(key: key).bytes.count
            let end = upper.reset().append(bytes: lower.bytes).append(number: times.upperBound + 1)
            var start = lower.append(number: times.lowerBound).bytes
            number += 1
            if let cursor, compareBytes(cursor, start) > 0 {
                guard compareBytes(cursor, end.bytes) < 0 else { continue }
                start = cursor
            }
            store.scan(from: start, to: end.bytes) { entry, value in
                var reader = StoreKeyReader(entry)
                reader.bytes(timeOffset)
                let time = reader.number()
                continues = body(entry, time, reader.rest, value)
                return continues
            }
        }
    }

    /// Deletes the buckets that lie entirely below `limit`, while the work budget lasts.
    func expire(before limit: Int64, _ wiring: Wiring) {
        let end = buckets.number(of: limit) + (limit > Timestamp.farthest ? 1 : 0)
        while oldest < end, wiring.hasBudget {
            expired.reset()
            store.scan(from: floor.bytes, to: buckets.start(upper, at: end).bytes) { entry, _ in
                expired.append(key: entry)
                return expired.bytes.count < 16 << 10
            }
            var reader = StoreKeyReader(expired.bytes)
            if reader.rest.isEmpty { oldest = end }
            while !reader.rest.isEmpty {
                let entry = reader.key()
                store.remove(entry)
                wiring.spend()
                if reader.rest.isEmpty { floor.reset().append(bytes: entry) }
            }
        }
    }
}
