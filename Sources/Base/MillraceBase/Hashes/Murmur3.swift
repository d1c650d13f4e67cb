/// The 32-bit MurmurHash3.
package enum Murmur3 {
    package static func hash(_ bytes: UnsafeRawBufferPointer, seed: UInt32 = 0) -> Int32 {
        let tail = bytes[(bytes.count & ~3)...].reversed().reduce(0) { $0 << 8 | UInt32($1) }
        return Int32(bitPattern: finished(words(of: bytes, seed) ^ mixed(tail), bytes.count))
    }

    /// Spark's variant, in which each byte after the last whole word is a word.
    package static func sparkHash(_ bytes: UnsafeBufferPointer<UInt8>, seed: UInt32) -> UInt32 {
        let sum = bytes[(bytes.count & ~3)...].reduce(words(of: .init(bytes), seed)) {
            adding(UInt32(truncatingIfNeeded: Int8(bitPattern: $1)), to: $0)
        }
        return finished(sum, bytes.count)
    }

    @inline(__always)
    private static func words(of bytes: UnsafeRawBufferPointer, _ seed: UInt32) -> UInt32 {
        (0..<bytes.count / 4).reduce(seed) {
            adding(bytes.loadUnaligned(fromByteOffset: 4 &* $1, as: UInt32.self), to: $0)
        }
    }

    private static func mixed(_ word: UInt32) -> UInt32 {
        rotated(word &* 0xCC9E_2D51, by: 15) &* 0x1B87_3593
    }

    private static func adding(_ word: UInt32, to sum: UInt32) -> UInt32 {
        rotated(sum ^ mixed(word), by: 13) &* 5 &+ 0xE654_6B64
    }

    private static func rotated(_ word: UInt32, by bits: UInt32) -> UInt32 {
        word &<< bits | word &>> (32 &- bits)
    }

    private static func finished(_ sum: UInt32, _ count: Int) -> UInt32 {
        var hash = sum ^ UInt32(truncatingIfNeeded: count)
        hash = (hash ^ hash >> 16) &* 0x85EB_CA6B
        hash = (hash ^ hash >> 13) &* 0xC2B2_AE35
        return hash ^ hash >> 16
    }
}
