/// Entries in key order in a temporary file. A run never changes, so several threads may read it,
/// each with its own `RunCursor`.
///
/// An entry is the lengths of its key and value in 4 bytes each, then their bytes. A value length
/// of -1 deletes the key. Entries form blocks of about 4 KiB.
final class SortedRun {
    /// Where a block starts in the file, and where its separator starts in the index.
    private typealias Block = (position: Int, separator: Int)

    let file: any SpillFile
    let filter: RunFilter
    let blockCount: Int
    /// One `Block` more than `blockCount`, and then the separators. A block's separator is above
    /// all earlier keys, and not above its first key.
    private let index: SpillRegion
    private let blocks: UnsafeMutablePointer<Block>
    private let separators: UnsafeMutablePointer<UInt8>

    /// - Parameter earlier: Has the separators before those in `last`.
    private init(
        _ file: any SpillFile, _ filter: RunFilter, blocks list: [Block],
        separators earlier: (any SpillFile)?, _ last: Bytes, in space: any SpillSpace
    ) throws {
        let tableBytes = list.count * MemoryLayout<Block>.stride
        let count = earlier?.byteCount ?? 0
        self.file = file
        self.filter = filter
        blockCount = list.count - 1
        index = try space.makeRegion(count: tableBytes + count + last.count)
        guard let base = index.bytes.baseAddress else { preconditionFailure("an empty index") }
        blocks = base.initializeMemory(as: Block.self, from: list, count: list.count)
        separators = (base + tableBytes).bindMemory(to: UInt8.self, capacity: count + last.count)
        try earlier?.read(at: 0, into: .init(start: separators, count: count))
        if let rest = last.baseAddress {
            (separators + count).update(from: rest, count: last.count)
        }
    }

    func position(ofBlock number: Int) -> Int { blocks[number].position }

    func byteCount(of range: Range<Int>) -> Int {
        blocks[range.upperBound].position - blocks[range.lowerBound].position
    }

    /// The only block that can have a key.
    func block(for key: Bytes) -> Int {
        var low = 1
        var high = blockCount
        while low < high {
            let middle = (low + high) / 2
            let start = blocks[middle].separator
            let end = blocks[middle + 1].separator
            let separator = Bytes(start: separators + start, count: end - start)
            if compareBytes(separator, key) > 0 { high = middle } else { low = middle + 1 }
        }
        return low - 1
    }

    /// Writes a run from entries in ascending order.
    final class Writer {
        private static let blockBytes = 4 << 10
        private static let bufferBytes = 256 << 10

        private let space: any SpillSpace
        private let file: any SpillFile
        private let filter: RunFilter
        private let buffer = StoreKey()
        private let separators = StoreKey()
        private let previous = StoreKey()
        /// Long keys with a common start have separators of the same length.
        private var earlierSeparators: (any SpillFile)?
        private var blocks: [Block] = []
        private var position = 0

        /// - Parameter hashCount: At most this many keys and distinct first parts are added.
        init(in space: any SpillSpace, hashCount: Int) throws {
            self.space = space
            file = try space.makeFile()
            filter = try RunFilter(in: space, capacity: hashCount)
        }

        func add(_ key: Bytes, _ value: Bytes?) throws {
            let last = previous.bytes
            if blocks.last.map({ position - $0.position >= Self.blockBytes }) ?? true {
                try startBlock(with: key, after: last)
            }
            filter.insert(key)
            if let part = EntryGroups.sharedName(of: key), part.count < key.count,
                compareBytes(part, Bytes(rebasing: last.prefix(part.count))) != 0
            {
                filter.insert(part)
            }
            previous.reset().append(bytes: key)
            withUnsafeBytes(of: (Int32(key.count), Int32(value?.count ?? -1))) {
                _ = buffer.append(bytes: $0.assumingMemoryBound(to: UInt8.self))
            }
            buffer.append(bytes: key)
            if let value { buffer.append(bytes: value) }
            position += 8 + key.count + (value?.count ?? 0)
            guard buffer.bytes.count >= Self.bufferBytes else { return }
            try file.append(buffer.bytes)
            buffer.reset()
        }

        private var nextBlock: Block {
            (position, (earlierSeparators?.byteCount ?? 0) + separators.bytes.count)
        }

        private func startBlock(with key: Bytes, after last: Bytes) throws {
            blocks.append(nextBlock)
            var common = 0
            while common < min(last.count, key.count), last[common] == key[common] { common += 1 }
            separators.append(bytes: Bytes(rebasing: key.prefix(common + 1)))
            guard separators.bytes.count >= 4 * Self.bufferBytes else { return }
            let target = try earlierSeparators ?? space.makeFile()
            earlierSeparators = target
            try target.append(separators.bytes)
            separators.reset()
        }

        /// - Returns: nil without entries.
        func finish() throws -> SortedRun? {
            guard position > 0 else { return nil }
            try file.append(buffer.bytes)
            blocks.append(nextBlock)
            filter.finish()
            return try SortedRun(
                file, filter, blocks: blocks, separators: earlierSeparators, separators.bytes,
                in: space)
        }
    }
}

/// A Bloom filter of a run's keys and of their first parts. A probe reads one cache line.
final class RunFilter {
    private static let bitsPerKey = 10

    /// The number of insertions.
    private(set) var count = 0
    private let region: SpillRegion
    private let words: UnsafeMutableBufferPointer<UInt64>
    /// The last hashes. Their bits are set once their cache lines have been fetched.
    private var pending = SIMD16<UInt64>()

    init(in space: any SpillSpace, capacity: Int) throws {
        region = try space.makeRegion(count: (capacity * Self.bitsPerKey / 512 + 1) * 64)
        words = region.bytes.bindMemory(to: UInt64.self)
    }

    static func hash(_ key: Bytes) -> UInt64 {
        let hashed = KeyBytes(key)
        return (KeyHasher().mix(hashed.low, hashed.high) &+ UInt64(key.count))
            &* 0x9e37_79b9_7f4a_7c15
    }

    func insert(_ key: Bytes) {
        let hash = Self.hash(key)
        let slot = count % pending.scalarCount
        if let base = words.baseAddress { prefetchMemory(base + line(of: hash)) }
        if count >= pending.scalarCount { set(pending[slot]) }
        pending[slot] = hash
        count += 1
    }

    /// Call it after the last insertion.
    func finish() { for slot in 0..<min(count, pending.scalarCount) { set(pending[slot]) } }

    @inline(__always)
    private func set(_ hash: UInt64) {
        _ = allBits(of: hash) { word, bit in
            words[word] |= bit
            return true
        }
    }

    @inline(__always)
    private func line(of hash: UInt64) -> Int {
        Int(hash.multipliedFullWidth(by: UInt64(words.count / 8)).high) * 8
    }

    func mayContain(_ hash: UInt64) -> Bool { allBits(of: hash) { words[$0] & $1 != 0 } }

    @inline(__always)
    private func allBits(of hash: UInt64, satisfy body: (_ word: Int, _ bit: UInt64) -> Bool)
        -> Bool
    {
        let line = line(of: hash)
        var bits = (hash ^ hash >> 29) &* 0xbf58_476d_1ce4_e5b9
        for _ in 0..<6 {
            guard body(line + Int(bits >> 61), 1 &<< (bits >> 55)) else { return false }
            bits <<= 9
        }
        return true
    }
}
