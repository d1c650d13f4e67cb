/// The bytes of a key with their hash. Valid while the bytes are.
public struct KeyBytes {
    @usableFromInline package let base: UnsafePointer<UInt8>
    @usableFromInline package let length: Int32
    /// The first 8 bytes, and the last 8 or a hash of a key that is longer than 16: together they
    /// are all of a short key.
    @usableFromInline package let low: UInt64
    @usableFromInline package let high: UInt64
    /// 32 bits.
    @usableFromInline package let hash: UInt64

    @inlinable @inline(__always)
    package init(_ base: UnsafePointer<UInt8>, _ count: Int) {
        self.base = base
        length = Int32(truncatingIfNeeded: count)
        let raw = UnsafeRawPointer(base)
        var low: UInt64 = 0
        var high: UInt64 = 0
        if count >= 8 {
            low = raw.loadUnaligned(as: UInt64.self)
            if count <= 16 {
                high = raw.loadUnaligned(fromByteOffset: count - 8, as: UInt64.self)
            } else {
                high = KeyBytes.hashLong(raw, count)
            }
        } else if count >= 4 {
            low = UInt64(raw.loadUnaligned(as: UInt32.self))
            high = UInt64(raw.loadUnaligned(fromByteOffset: count - 4, as: UInt32.self))
        } else if count > 0 {
            low = UInt64(base[0]) | UInt64(base[count >> 1]) << 8 | UInt64(base[count - 1]) << 16
        }
        (self.low, self.high) = (low, high)
        let secret = keySecret
        let mixed = (low ^ secret ^ UInt64(truncatingIfNeeded: count))
            .multipliedFullWidth(by: high ^ (secret &* 0xe703_7ed1_a0b4_28db | 1))
        let folded = mixed.high ^ mixed.low
        hash = (folded ^ folded >> 32) & 0xffff_ffff
    }

    @inlinable package init(_ bytes: UnsafeBufferPointer<UInt8>) {
        self.init(bytes.baseAddress ?? emptyBytes, bytes.count)
    }

    /// A key that is only written, never looked up in a `KeyedTable`.
    @inlinable package init(unhashed bytes: UnsafeBufferPointer<UInt8>) {
        (base, length) = (bytes.baseAddress ?? emptyBytes, Int32(truncatingIfNeeded: bytes.count))
        (low, high, hash) = (0, 0, 0)
    }

    /// The key's bytes.
    @inlinable package var bytes: UnsafeBufferPointer<UInt8> {
        UnsafeBufferPointer(start: base, count: Int(length))
    }

    /// The first 8 bytes as a number that orders them.
    @inlinable package var prefix: UInt64 {
        if length >= 8 { return UInt64(bigEndian: low) }
        var prefix: UInt64 = 0
        for index in 0..<Int(length) { prefix |= UInt64(base[index]) << UInt64(56 - 8 * index) }
        return prefix
    }

    @inlinable package var meta: UInt64 { hash << 32 | UInt64(truncatingIfNeeded: length + 1) }

    @inlinable
    package static func hashLong(_ raw: UnsafeRawPointer, _ count: Int) -> UInt64 {
        var hash = UInt64(truncatingIfNeeded: count) ^ keySecret
        var offset = 0
        while offset + 8 < count {
            let word = raw.loadUnaligned(fromByteOffset: offset, as: UInt64.self)
            let mixed = (hash ^ word).multipliedFullWidth(by: 0x9e37_79b9_7f4a_7c15)
            hash = mixed.high ^ mixed.low
            offset += 8
        }
        let last = raw.loadUnaligned(fromByteOffset: count - 8, as: UInt64.self)
        let mixed = (hash ^ last).multipliedFullWidth(by: 0xe703_7ed1_a0b4_28db)
        return mixed.high ^ mixed.low
    }

    /// Gives the bytes of a packed key of up to 16 bytes.
    @inlinable
    package static func unpack(
        _ low: UInt64, _ high: UInt64, _ count: Int, _ body: (UnsafePointer<UInt8>) -> Void
    ) {
        withUnsafeTemporaryAllocation(byteCount: 24, alignment: 8) { buffer in
            guard let raw = buffer.baseAddress else { return }
            if count >= 8 {
                raw.storeBytes(of: low, as: UInt64.self)
                raw.storeBytes(of: high, toByteOffset: count - 8, as: UInt64.self)
            } else if count >= 4 {
                raw.storeBytes(of: UInt32(truncatingIfNeeded: low), as: UInt32.self)
                raw.storeBytes(
                    of: UInt32(truncatingIfNeeded: high), toByteOffset: count - 4, as: UInt32.self)
            } else if count > 0 {
                let bytes = raw.assumingMemoryBound(to: UInt8.self)
                bytes[0] = UInt8(truncatingIfNeeded: low)
                bytes[count >> 1] = UInt8(truncatingIfNeeded: low >> 8)
                bytes[count - 1] = UInt8(truncatingIfNeeded: low >> 16)
            }
            body(raw.assumingMemoryBound(to: UInt8.self))
        }
    }
}

/// Of this process alone: who sends records cannot choose keys that meet in one place of a table.
@usableFromInline package let keySecret = UInt64.random(in: .min ... .max) | 1
