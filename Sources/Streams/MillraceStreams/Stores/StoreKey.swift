/// A reusable buffer that builds keys whose byte order is the order of their parts. It also builds
/// values. Its bytes are valid until the next change.
public final class StoreKey {
    private struct Buffer {
        var base = UnsafeMutablePointer<UInt8>.allocate(capacity: 128)
        var capacity = 128
        var count = 0
    }

    /// Behind a pointer, which avoids exclusivity checks.
    private let buffer: UnsafeMutablePointer<Buffer>

    @usableFromInline
    package init() {
        buffer = .allocate(capacity: 1)
        buffer.initialize(to: Buffer())
    }

    deinit {
        buffer.pointee.base.deallocate()
        buffer.deallocate()
    }

    @usableFromInline package var bytes: Bytes {
        Bytes(start: buffer.pointee.base, count: buffer.pointee.count)
    }

    /// Keeps only the first `count` bytes.
    @discardableResult @usableFromInline @inline(__always)
    package func reset(to count: Int = 0) -> StoreKey {
        buffer.pointee.count = min(count, buffer.pointee.count)
        return self
    }

    @inline(__always)
    private func reserve(_ count: Int) -> UnsafeMutableRawPointer {
        let start = buffer.pointee.count
        if start + count > buffer.pointee.capacity { grow(toFit: start + count) }
        buffer.pointee.count += count
        return UnsafeMutableRawPointer(buffer.pointee.base + start)
    }

    @inline(never)
    private func grow(toFit needed: Int) {
        let capacity = max(buffer.pointee.capacity * 2, needed)
        let larger = UnsafeMutablePointer<UInt8>.allocate(capacity: capacity)
        larger.update(from: buffer.pointee.base, count: buffer.pointee.count)
        buffer.pointee.base.deallocate()
        buffer.pointee.base = larger
        buffer.pointee.capacity = capacity
    }

    /// Appends bytes that do not lie in this buffer.
    @discardableResult @usableFromInline @inline(__always)
    package func append(bytes: Bytes) -> StoreKey {
        copyBytes(bytes, to: reserve(bytes.count))
        return self
    }

    @discardableResult @usableFromInline @inline(__always)
    package func append(byte: UInt8) -> StoreKey {
        reserve(1).storeBytes(of: byte, as: UInt8.self)
        return self
    }

    /// Appends a time or another signed number in 8 bytes.
    @discardableResult @usableFromInline @inline(__always)
    package func append(number: Int64) -> StoreKey {
        reserve(8).storeBytes(of: (number ^ .min).bigEndian, as: Int64.self)
        return self
    }

    /// Appends a user's key after its length, so that no key is a prefix of another.
    @discardableResult @usableFromInline @inline(__always)
    package func append(key: Bytes) -> StoreKey {
        append(byte: UInt8(min(key.count, 255)))
        if key.count >= 255 { append(number: Int64(key.count)) }
        return append(bytes: key)
    }

    /// Appends an origin in 20 bytes, ordered by topic, partition, offset and ordinal.
    @discardableResult @usableFromInline @inline(__always)
    package func append(origin: Origin) -> StoreKey {
        let target = reserve(Origin.byteCount)
        target.storeBytes(of: origin.topic.bigEndian, as: UInt32.self)
        target.storeBytes(of: origin.partition.bigEndian, toByteOffset: 4, as: Int32.self)
        target.storeBytes(of: origin.offset.bigEndian, toByteOffset: 8, as: Int64.self)
        target.storeBytes(of: origin.ordinal.bigEndian, toByteOffset: 16, as: UInt32.self)
        return self
    }
}

/// Reads the parts that `StoreKey` appended. Past the end it returns zeros and sets `isTruncated`.
@usableFromInline
package struct StoreKeyReader {
    /// The bytes that are not read yet.
    @usableFromInline package private(set) var rest: Bytes
    @usableFromInline package private(set) var isTruncated = false

    @usableFromInline package init(_ bytes: Bytes) { rest = bytes }

    @discardableResult @usableFromInline @inline(__always)
    package mutating func bytes(_ count: Int) -> Bytes {
        if count < 0 || count > rest.count { isTruncated = true }
        let count = isTruncated ? 0 : count
        defer {
            rest = Bytes(start: rest.baseAddress.map { $0 + count }, count: rest.count - count)
        }
        return Bytes(start: rest.baseAddress, count: count)
    }

    @inline(__always)
    private mutating func integer<Value: FixedWidthInteger & BitwiseCopyable>() -> Value {
        let raw = UnsafeRawBufferPointer(bytes(MemoryLayout<Value>.size))
        return isTruncated ? 0 : Value(bigEndian: raw.loadUnaligned(as: Value.self))
    }

    @usableFromInline package mutating func byte() -> UInt8 { integer() }

    @usableFromInline package mutating func number() -> Int64 { integer() ^ .min }

    @discardableResult @usableFromInline @inline(__always)
    package mutating func key() -> Bytes {
        let length = byte()
        return bytes(length == 255 ? Int(number()) : Int(length))
    }

    /// Like `key`, with the length before it.
    mutating func encodedKey() -> Bytes {
        let start = rest
        key()
        return Bytes(start: start.baseAddress, count: start.count - rest.count)
    }

    @usableFromInline @inline(__always)
    package mutating func origin() -> Origin {
        Origin(topic: integer(), partition: integer(), offset: integer(), ordinal: integer())
    }
}
