internal import MillraceStreams

/// Some values of a multiset with bounds on their ranks, after Greenwald and Khanna. It is exact
/// until it is compressed. Keys are unsigned numbers in the order of the values.
struct RankSummary<Key: FixedWidthInteger & UnsignedInteger & BitwiseCopyable> {
    private struct Entry {
        var key: Key
        /// At least this many values are not above the key.
        var through: Int64
        /// At most this many values are below it.
        var below: Int64
    }

    /// In ascending order. The lowest and the highest value always stay.
    private var entries: [Entry] = []

    init() {}

    init(_ key: Key, copies: Int64) { entries = [Entry(key: key, through: copies, below: 0)] }

    init(sorted keys: [Key]) {
        entries.reserveCapacity(keys.count)
        var start = 0
        for end in keys.indices where end + 1 == keys.count || keys[end + 1] != keys[end] {
            entries.append(Entry(key: keys[end], through: Int64(end + 1), below: Int64(start)))
            start = end + 1
        }
    }

    /// Reads what `write` has encoded.
    init(_ bytes: Bytes) {
        var reader = ValueReader(bytes)
        var through: Int64 = 0
        while case let key = reader.raw(MemoryLayout<Key>.size), key.count == MemoryLayout<Key>.size
        {
            let below = through + (reader.integer() ?? 0)
            through += reader.integer() ?? 0
            let number = UnsafeRawBufferPointer(key).loadUnaligned(as: Key.self)
            entries.append(Entry(key: number, through: through, below: below))
        }
    }

    /// This is a stored format.
    func write(to writer: ValueWriter) {
        var through: Int64 = 0
        for entry in entries {
            writer.append(fixed: entry.key)
            writer.append(integer: entry.below - through)
            writer.append(integer: entry.through - through)
            through = entry.through
        }
    }

    var count: Int64 { entries.last?.through ?? 0 }

    /// The uncertainties of the two summaries add, as their counts do.
    mutating func merge(_ other: Self) {
        guard !entries.isEmpty else { return entries = other.entries }

        let left = entries
        let right = other.entries
        let totals = (left: count, right: other.count)
        var next = (left: 0, right: 0)
        var through: (left: Int64, right: Int64) = (0, 0)
        var merged: [Entry] = []
        merged.reserveCapacity(left.count + right.count)
        while next.left < left.count || next.right < right.count {
            let first = next.left < left.count ? left[next.left] : nil
            let second = next.right < right.count ? right[next.right] : nil
            let key = min(first?.key ?? .max, second?.key ?? .max)
            if let first, first.key == key {
                through.left = first.through
                next.left += 1
            }
            if let second, second.key == key {
                through.right = second.through
                next.right += 1
            }
            let below = (first?.below ?? totals.left) + (second?.below ?? totals.right)
            merged.append(Entry(key: key, through: through.left + through.right, below: below))
        }
        entries = merged
    }

    /// Removes values if there are more than `accuracy`. A rank is then wrong by at most the count
    /// divided by `accuracy`.
    mutating func compress(accuracy: Int64) {
        guard entries.count > accuracy else { return }

        let gap = 2 * (count / accuracy) - 1
        var kept = 1
        for index in 1..<entries.count
        where index + 1 == entries.count
            || entries[index + 1].below - entries[kept - 1].through > gap
        {
            entries[kept] = entries[index]
            kept += 1
        }
        entries.removeLast(entries.count - kept)
    }

    /// The lowest value with at least this share of the values at or below it; nil without values.
    func key(at fraction: Double) -> Key? {
        let rank = max(Int64(saturating: (fraction * Double(count)).rounded(.up)), 1)
        guard let index = entries.firstIndex(where: { $0.through >= rank }) else {
            return entries.last?.key
        }

        func error(_ entry: Entry) -> Int64 { max(rank - entry.through, entry.below + 1 - rank) }
        let near = entries[...index].reversed().prefix { $0.below >= rank }.count
        return entries[max(index - near, 0)...index].min { error($0) < error($1) }?.key
    }
}

extension Array where Element: FixedWidthInteger & UnsignedInteger {
    /// Sorts by one byte after the other, which is several times faster than comparing.
    mutating func sortByRadix() {
        guard count > 256, let first else { return sort() }

        let differing = reduce(0) { $0 | ($1 ^ first) }
        var target = self
        for shift in stride(from: 0, to: Element.bitWidth, by: 8)
        where UInt8(truncatingIfNeeded: differing >> shift) != 0 {
            var places = [Int](repeating: 0, count: 256)
            withUnsafeBufferPointer { source in
                places.withUnsafeMutableBufferPointer { places in
                    for key in source {
                        places[Int(UInt8(truncatingIfNeeded: key &>> shift))] &+= 1
                    }
                    var start = 0
                    for digit in places.indices { start += exchange(&places[digit], with: start) }
                    target.withUnsafeMutableBufferPointer { target in
                        for key in source {
                            let digit = Int(UInt8(truncatingIfNeeded: key &>> shift))
                            target[places[digit]] = key
                            places[digit] &+= 1
                        }
                    }
                }
            }
            swap(&self, &target)
        }
    }
}
