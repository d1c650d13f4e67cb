/// The 64-bit xxHash. Stored sketches depend on its values, so it must never change.
@usableFromInline
package enum XXH64 {
    private static var prime1: UInt64 { 0x9e37_79b1_85eb_ca87 }
    private static var prime2: UInt64 { 0xc2b2_ae3d_27d4_eb4f }
    private static var prime3: UInt64 { 0x1656_67b1_9e37_79f9 }
    private static var prime4: UInt64 { 0x85eb_ca77_c2b2_ae63 }
    private static var prime5: UInt64 { 0x27d4_eb2f_1656_67c5 }

    @usableFromInline
    package static func hash(_ bytes: UnsafeRawBufferPointer, seed: UInt64 = 0) -> UInt64 {
        var offset = 0
        func next<Word: FixedWidthInteger & BitwiseCopyable>(_: Word.Type) -> UInt64 {
            defer { offset += MemoryLayout<Word>.size }
            return UInt64(bytes.loadUnaligned(fromByteOffset: offset, as: Word.self).littleEndian)
        }
        var hash = seed &+ prime5
        if bytes.count >= 32 {
            var a = seed &+ prime1 &+ prime2
            var b = seed &+ prime2
            var c = seed
            var d = seed &- prime1
            while bytes.count - offset >= 32 {
                a = round(a, next(UInt64.self))
                b = round(b, next(UInt64.self))
                c = round(c, next(UInt64.self))
                d = round(d, next(UInt64.self))
            }
            hash = rotate(a, 1) &+ rotate(b, 7) &+ rotate(c, 12) &+ rotate(d, 18)
            hash = merge(merge(merge(merge(hash, a), b), c), d)
        }
        hash &+= UInt64(bytes.count)
        while bytes.count - offset >= 8 {
            hash = rotate(hash ^ round(0, next(UInt64.self)), 27) &* prime1 &+ prime4
        }
        if bytes.count - offset >= 4 {
            hash = rotate(hash ^ (next(UInt32.self) &* prime1), 23) &* prime2 &+ prime3
        }
        while offset < bytes.count {
            hash = rotate(hash ^ (next(UInt8.self) &* prime5), 11) &* prime1
        }
        hash = (hash ^ (hash >> 33)) &* prime2
        hash = (hash ^ (hash >> 29)) &* prime3
        return hash ^ (hash >> 32)
    }

    private static func rotate(_ word: UInt64, _ bits: UInt64) -> UInt64 {
        (word &<< bits) | (word &>> (64 - bits))
    }

    private static func round(_ sum: UInt64, _ word: UInt64) -> UInt64 {
        rotate(sum &+ word &* prime2, 31) &* prime1
    }

    private static func merge(_ hash: UInt64, _ sum: UInt64) -> UInt64 {
        (hash ^ round(0, sum)) &* prime1 &+ prime4
    }
}
