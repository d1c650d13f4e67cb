internal import MillraceBase

/// Estimates the number of distinct items in bounded memory.
///
/// The sketch depends only on the set of items, not on their order or on how they were merged.
///
/// It has m registers of one byte, where m is the smallest power of two, from 128, with 1.054/√m ≤
/// `relativeSD`. About 95% of estimates are within two standard deviations. Up to m/8 items use a
/// sparse form, whose count is exact unless two hashes collide. The hash is XXH64 with seed 0, so a
/// producer that selects items by their hash can distort the estimate.
public struct HyperLogLog: Hashable, Sendable {
    private static var precisions: ClosedRange<Int> { 7...18 }
    /// A sparse entry is a register of this precision: its index, then its rank in 6 bits.
    private static var sparsePrecision: Int { 26 }
    /// Ranks are capped so that each has a character. A higher one occurs once in 2^56 items.
    private static var highestRank: UInt8 { 56 }

    /// The base-2 logarithm of the number of registers.
    public private(set) var precision: Int
    /// The distinct entries in ascending order. Empty in the dense form.
    private var sparse: [UInt32] = []
    /// The highest rank of each register. Empty in the sparse form.
    private var registers: [UInt8] = []

    /// Creates an empty sketch.
    /// - Parameter relativeSD: the highest standard deviation of the estimate, as a fraction of the
    ///   true count. It must be at least 0.0025 and below 1.
    public init(relativeSD: Double = 0.05) throws(SketchError) {
        guard relativeSD >= 0.0025, relativeSD < 1 else {
            throw SketchError("relativeSD must be at least 0.0025 and below 1, not \(relativeSD)")
        }
        precision = Self.precisions.lowerBound
        while self.relativeSD > relativeSD { precision += 1 }
    }

    /// The standard deviation of `estimate`, as a fraction of the true count.
    public var relativeSD: Double { 1.054 / Double(1 << precision).squareRoot() }

    /// Adds a string, identified by its UTF-8 bytes.
    public mutating func add(_ item: String) {
        var item = item
        item.withUTF8 { add(bytes: UnsafeRawBufferPointer($0)) }
    }

    /// Adds an integer, identified by its 8 big-endian bytes.
    public mutating func add(_ item: Int) {
        withUnsafeBytes(of: item.bigEndian) { add(bytes: $0) }
    }

    /// Adds an item that is identified by these bytes.
    public mutating func add(bytes: UnsafeRawBufferPointer) { add(hash: XXH64.hash(bytes)) }

    @usableFromInline
    mutating func add(hash: UInt64) {
        let bits = Self.sparsePrecision
        let rank = min((hash << bits).leadingZeroBitCount, 64 - bits) + 1
        let entry = UInt32(hash >> (64 - bits)) << 6 | UInt32(rank)
        guard registers.isEmpty else { return raise(entry) }
        let place = sparse.firstIndex(notBelow: entry)
        guard place == sparse.count || sparse[place] != entry else { return }
        sparse.insert(entry, at: place)
        if sparse.count > sparseLimit { makeDense() }
    }

    /// Adds the items of another sketch. The result has the lower of the two precisions.
    public mutating func merge(_ other: HyperLogLog) {
        if other.precision < precision {
            let finer = self
            self = other
            return merge(finer)
        }
        if registers.isEmpty, other.registers.isEmpty {
            let all = (sparse + other.sparse).sorted()
            sparse.removeAll(keepingCapacity: true)
            for entry in all where entry != sparse.last { sparse.append(entry) }
            if sparse.count > sparseLimit { makeDense() }
            return
        }
        if registers.isEmpty { makeDense() }
        for entry in other.sparse { raise(entry) }
        for (index, rank) in other.registers.enumerated() where rank > 0 {
            raise(index: index, rank: rank, precision: other.precision)
        }
    }

    /// The estimated number of distinct items.
    public var estimate: Int {
        guard !registers.isEmpty else { return sparse.count }
        // Otmar Ertl's improved estimator, which requires no table of bias corrections. Its term
        // for saturated registers is omitted, because it matters only near 2^64 items.
        var sum = 0.0
        var empty = 0.0
        for rank in registers {
            if rank == 0 { empty += 1 } else { sum += 1 / Double(1 << Int(rank)) }
        }
        let size = Double(registers.count)
        guard empty < size else { return 0 }
        var power = empty / size
        var weight = 1.0
        var sigma = empty / size
        while power > 0 {
            power *= power
            sigma += power * weight
            weight *= 2
        }
        let alpha = 0.721_347_520_444_481_7 / (1 + 1.079 / size)
        return Int(exactly: (alpha * size * size / (sum + size * sigma)).rounded()) ?? .max
    }

    /// With this many entries, both forms have about the same encoded size.
    private var sparseLimit: Int { (1 << precision) / 8 }

    private mutating func makeDense() {
        registers = Array(repeating: 0, count: 1 << precision)
        for entry in sparse { raise(entry) }
        sparse = []
    }

    private mutating func raise(_ entry: UInt32) {
        raise(index: Int(entry >> 6), rank: UInt8(entry & 63), precision: Self.sparsePrecision)
    }

    /// Applies a register of an equal or higher precision. Its surplus index bits are the first
    /// bits that a rank counts at this precision.
    private mutating func raise(index: Int, rank: UInt8, precision finer: Int) {
        let surplus = finer - precision
        let bits = index & ((1 << surplus) - 1)
        let zeros = UInt8(bits.leadingZeroBitCount - (64 - surplus))
        let own = index >> surplus
        registers[own] = max(registers[own], min(zeros + (bits == 0 ? rank : 1), Self.highestRank))
    }
}

// The compact form that SQL stores in its state.
extension HyperLogLog {
    /// The registers, or 4 bytes for each sparse entry, which is always shorter.
    package var packed: [UInt8] {
        registers.isEmpty ? sparse.map(\.littleEndian).withUnsafeBytes { Array($0) } : registers
    }

    /// Adds the items of a packed sketch with the same precision.
    package mutating func merge(packed: UnsafeBufferPointer<UInt8>) {
        var other = self
        other.sparse = []
        other.registers = []
        if packed.count == 1 << precision {
            other.registers = Array(packed)
        } else {
            let bytes = UnsafeRawBufferPointer(packed)
            other.sparse = (0..<bytes.count / 4).map {
                UInt32(littleEndian: bytes.loadUnaligned(fromByteOffset: 4 * $0, as: UInt32.self))
            }
        }
        if sparse.isEmpty, registers.isEmpty { self = other } else { merge(other) }
    }
}

extension HyperLogLog: Codable {
    private struct Stored: Codable {
        var precision: Int
        /// The differences between consecutive entries.
        var sparse: [UInt32]?
        /// One character per register: its rank plus `zero`.
        var registers: String?
    }

    /// No rank turns this into a character that JSON escapes.
    private static var zero: UInt8 { UInt8(ascii: "#") }

    /// Decodes and validates a sketch.
    public init(from decoder: any Decoder) throws {
        let stored = try Stored(from: decoder)
        func require(_ condition: Bool, _ problem: String) throws {
            if !condition { throw decoder.invalidSketch("HyperLogLog", problem) }
        }
        precision = stored.precision
        try require(Self.precisions.contains(precision), "precision must be from 7 to 18")
        if let text = stored.registers {
            registers = text.utf8.map { $0 &- Self.zero }
            try require(
                stored.sparse == nil && registers.count == 1 << precision
                    && registers.allSatisfy { $0 <= Self.highestRank },
                "registers must hold 2^precision ranks, without sparse entries")
        }
        for gap in stored.sparse ?? [] {
            let (entry, overflow) = gap.addingReportingOverflow(sparse.last ?? 0)
            try require(
                gap > 0 && !overflow && (1...39).contains(entry & 63) && sparse.count < sparseLimit,
                "sparse must hold at most 2^precision / 8 ascending entries")
            sparse.append(entry)
        }
    }

    /// Encodes the sketch in about one byte per register, or less for a small set.
    public func encode(to encoder: any Encoder) throws {
        var stored = Stored(precision: precision)
        if registers.isEmpty {
            stored.sparse = zip(sparse, [0] + sparse).map { $0 - $1 }
        } else {
            let characters = registers.map { $0 + Self.zero }
            stored.registers = String(decoding: characters, as: UTF8.self)
        }
        try stored.encode(to: encoder)
    }
}

extension Array where Element: Comparable {
    /// The position of `element` in a sorted array, or the position at which to insert it.
    func firstIndex(notBelow element: Element) -> Int {
        var low = 0
        var high = count
        while low < high {
            let middle = (low + high) / 2
            if self[middle] < element { low = middle + 1 } else { high = middle }
        }
        return low
    }
}
