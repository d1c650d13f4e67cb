internal import MillraceStreams
internal import SQLValues

/// Marks the accumulator whose values were counted one by one in the state of version 0.5.0.
protocol SummarizingAccumulator: Accumulator {}

extension RankAccumulator: SummarizingAccumulator {
    /// Reads the first value of a stored cell.
    /// - Returns: false for a cell of version 0.5.0, which holds only its result, as bytes.
    static func readVersion(from reader: inout ValueReader) -> Bool {
        var version = ValueReader(reader.skip())
        return version.bytes() == nil
    }
}

extension RetainedValueStore {
    /// Migrates the state of version 0.5.0, which counted the values of approximate percentiles.
    /// The table must be empty.
    /// - Parameters:
    ///   - suffixBytes: The size of a group's prefix after its key.
    ///   - add: Merges a partial result into the stored group with that prefix.
    func summarizeCountedValues(suffixBytes: Int, add: (_ prefix: Bytes, _ partial: Bytes) -> Void)
    {
        guard table.slots.contains(where: { $0.accumulator is any SummarizingAccumulator }) else {
            return
        }

        let partial = ValueWriter()
        var next: [UInt8]? = []
        while let start = next, let owner = firstOwner(from: start, suffixBytes: suffixBytes) {
            owner.withUnsafeBufferPointer { owner in
                withSuccessor(of: owner) { next = $0.map { Array($0) } }
                let slot = table.slots[
                    Int(owner[owner.count - 2]) << 8 | Int(owner[owner.count - 1])]
                guard slot.accumulator is any SummarizingAccumulator else { return }

                let group = table.makeGroup()
                store.scan(prefix: owner) { key, stored in
                    var reader = ValueReader(stored)
                    let count = reader.integer() ?? 0
                    // `apply` has stored the value after its count, and `save` in the key.
                    let value = reader.isAtEnd ? Bytes(rebasing: key[owner.count...]) : reader.rest
                    slot.feed(value, weight: count, to: group)
                    return true
                }
                table.write(group, to: partial.reset())
                table.removeAll()
                store.removeAll(prefix: owner)
                add(Bytes(rebasing: owner.dropLast(2)), partial.bytes)
                table.removeAll()
            }
            wiring.memory?.relieve()
        }
    }

    /// The group's prefix and the call's number of the first entry from a key on.
    private func firstOwner(from start: [UInt8], suffixBytes: Int) -> [UInt8]? {
        var owner: [UInt8]?
        start.withUnsafeBufferPointer {
            store.scan(from: $0, to: nil) { key, _ in
                var parts = StoreKeyReader(key)
                _ = parts.key()
                owner = Array(key.prefix(key.count - parts.rest.count + suffixBytes + 2))
                return false
            }
        }
        return owner
    }
}
