package import MillraceStreams
package import SQLValues

/// Writes values in `ValueEncoding`. Equal values of one type have equal bytes, except for the sign
/// of a zero, which `append(key:at:)` removes.
package final class ValueWriter {
    private var start = UnsafeMutableRawPointer.allocate(byteCount: 256, alignment: 8)
    private var capacity = 256
    package private(set) var count = 0

    package init() {}
    deinit { start.deallocate() }

    /// Valid until the next change.
    package var bytes: Bytes {
        Bytes(start: start.assumingMemoryBound(to: UInt8.self), count: count)
    }

    /// Keeps only the first `count` bytes. Using the result costs a retain, so row loops ignore it.
    @discardableResult
    package func reset(to count: Int = 0) -> ValueWriter {
        self.count = min(count, self.count)
        return self
    }

    /// Makes room for `size` more bytes, and returns where they go.
    @inline(__always)
    private func reserve(_ size: Int) -> UnsafeMutableRawPointer {
        if count + size > capacity { grow(size) }
        return start + count
    }

    @inline(never)
    private func grow(_ size: Int) {
        capacity = max(capacity * 2, count + size)
        let larger = UnsafeMutableRawPointer.allocate(byteCount: capacity, alignment: 8)
        larger.copyMemory(from: start, byteCount: count)
        start.deallocate()
        start = larger
    }

    // MARK: Bytes without a tag

    @inline(__always)
    package func append(byte: UInt8) { append(fixed: byte) }

    /// Appends a number's bytes as they are in memory.
    @inline(__always)
    package func append<Number: BitwiseCopyable>(fixed number: Number) {
        reserve(MemoryLayout<Number>.size).storeBytes(of: number, as: Number.self)
        count += MemoryLayout<Number>.size
    }

    /// Appends bytes that do not lie in this buffer.
    @inline(__always)
    package func append(raw: Bytes) {
        copyBytes(raw, to: reserve(raw.count))
        count += raw.count
    }

    /// Lets `body` write into the unused memory. It returns the number of bytes that it has added.
    func fillSpareRoom(atLeast size: Int, _ body: (UnsafeMutableRawBufferPointer) -> Int) {
        let target = reserve(size)
        let added = body(UnsafeMutableRawBufferPointer(start: target, count: capacity - count))
        count += added
    }

    /// Lets `write` fill up to `room` bytes. It returns the number of bytes that it has added.
    @inline(__always)
    package func append(upTo room: Int, _ write: (UnsafeMutablePointer<UInt8>) -> Int) {
        let added = write(reserve(room).assumingMemoryBound(to: UInt8.self))
        count &+= added
    }

    // MARK: Values

    @inline(__always)
    package func appendNull() { append(byte: 0) }

    @inline(__always)
    package func append(integer: Int64) {
        append(upTo: ValueEncoding.room) { ValueEncoding.write(integer: integer, to: $0) }
    }

    /// All NaNs become one.
    @inline(__always)
    package func append(real: Double) {
        append(upTo: ValueEncoding.room) { ValueEncoding.write(real: real, to: $0) }
    }

    /// Starts a nested value, whose parts are appended next.
    /// - Returns: the argument for `closeNestedValue`.
    package func openNestedValue() -> Int {
        append(byte: 0)
        return count
    }

    package func closeNestedValue(at first: Int) {
        let size = count - first
        append(upTo: ValueEncoding.room) { ValueEncoding.close($0 - size, count: size) }
    }

    package func append(decimal: Int128) {
        append(upTo: ValueEncoding.room) { ValueEncoding.write(decimal: decimal, to: $0) }
    }

    /// Appends a string, bytes, or the bytes of a nested value.
    @inline(__always)
    package func append(bytes: Bytes) {
        append(upTo: bytes.count &+ ValueEncoding.room) { target in
            let head = ValueEncoding.write(bytesHead: bytes.count, to: target)
            copyBytes(bytes, to: target + head)
            return head &+ bytes.count
        }
    }

    /// Appends the `TextParts` of a text as strings.
    func append(partsOf text: Bytes, at separator: Bytes) {
        if separator.count == 1, append(shortPartsOf: text, at: separator[0]) { return }
        var parts = TextParts(text, separator: separator)
        while let part = parts.next() { append(bytes: part) }
    }

    /// Copies the text backwards, and replaces each separator with the tag of the following part.
    /// That needs no branch, which the processor would mispredict for most parts.
    /// - Returns: false, without a change, if a part is too long for a tag of one byte.
    private func append(shortPartsOf text: Bytes, at separator: UInt8) -> Bool {
        let target = reserve(text.count + 1).assumingMemoryBound(to: UInt8.self)
        var position = text.count
        var tagBase = text.count + 128
        while position > 0 {
            let byte = Int(text[position &- 1])
            let tag = tagBase &- position
            guard tag < 254 else { return false }
            // All bits are set at a separator, and none elsewhere.
            let mask = ((byte ^ Int(separator)) &- 1) >> 8
            target[position] = UInt8(truncatingIfNeeded: byte ^ ((byte ^ tag) & mask))
            tagBase ^= (tagBase ^ (position &+ 127)) & mask
            position &-= 1
        }
        target[0] = UInt8(truncatingIfNeeded: tagBase)
        count += text.count + 1
        return true
    }

    @inline(__always)
    package func append(_ column: Column, at row: Int) {
        guard !column.nulls[row] else { return appendNull() }
        switch column.storage {
        case .integer: append(integer: column.integers[row])
        case .real: append(real: column.reals[row])
        case .decimal: append(decimal: column.decimals[row])
        case .bytes: append(bytes: column.strings[row])
        }
    }

    @inline(never)
    package func append(_ columns: [Column], at row: Int) {
        columns.forEachBorrowed { append($0, at: row) }
    }

    package func append(_ value: SQLValue) {
        switch value {
        case .null: appendNull()
        case .integer(let value): append(integer: value)
        case .real(let value): append(real: value)
        case .decimal(let value): append(decimal: value)
        case .bytes(let bytes): bytes.withUnsafeBufferPointer { append(bytes: $0) }
        case .list(let items):
            let inner = ValueWriter()
            for item in items { inner.append(item) }
            withExtendedLifetime(inner) { append(bytes: inner.bytes) }
        }
    }

    /// Appends bytes or NULL.
    package func append(optional bytes: Bytes?) {
        if let bytes { append(bytes: bytes) } else { appendNull() }
    }

    // MARK: Keys

    /// Appends a value so that equal values have equal bytes: a negative zero becomes zero.
    @inline(__always)
    package func append(key column: Column, at row: Int) {
        let first = count
        append(column, at: row)
        if column.hasReals { removeZeroSigns(from: first, of: column.type) }
    }

    @inline(never)
    package func append(keys columns: [Column], at row: Int) {
        columns.forEachBorrowed { append(key: $0, at: row) }
    }

    /// Turns the negative zeros of the value at an offset into zeros.
    func removeZeroSigns(from first: Int, of type: SQLType) {
        var reader = ValueReader(Bytes(rebasing: bytes[first...]))
        removeZeroSigns(&reader, type)
    }

    /// The same for a buffer with the parts of a nested value.
    func removeZeroSigns(inPartsOf type: SQLType) { removeZeroSigns(in: bytes, partsOf: type) }

    private func removeZeroSigns(_ reader: inout ValueReader, _ type: SQLType) {
        if type.isNested { return removeZeroSigns(in: reader.bytes() ?? .empty, partsOf: type) }
        guard type.storage == .real else {
            reader.skip()
            return
        }
        guard reader.real() == 0 else { return }
        // The sign is in the last byte that was read.
        UnsafeMutablePointer(mutating: reader.rest.baseAddress)?[-1] = 0
    }

    private func removeZeroSigns(in content: Bytes, partsOf type: SQLType) {
        let parts = type.children
        var reader = ValueReader(content)
        while !reader.isAtEnd, !parts.isEmpty {
            for part in parts { removeZeroSigns(&reader, part) }
        }
    }

    // MARK: Sort keys

    static func canonicalBits(_ real: Double) -> UInt64 {
        (real.isNaN ? Double.nan : real == 0 ? 0 : real).bitPattern
    }

    /// Appends a value so that the order of the bytes is the order that `key` asks for, and no
    /// value is a prefix of another. NaN is the highest number. `ValueReader` cannot read this.
    package func appendSortable(_ column: Column, at row: Int, by key: SortKey) {
        guard !column.nulls[row] else { return append(byte: key.nullsFirst ? 0 : 2) }
        append(byte: 1)
        let first = count
        switch column.storage {
        case .integer: append(fixed: (column.integers[row] ^ .min).bigEndian)
        case .decimal: append(fixed: (column.decimals[row] ^ .min).bigEndian)
        case .real:
            let bits = Self.canonicalBits(column.reals[row])
            append(fixed: (bits >> 63 == 0 ? bits | 1 << 63 : ~bits).bigEndian)
        case .bytes:
            for byte in column.strings[row] {
                append(byte: byte)
                if byte == 0 { append(byte: 255) }
            }
            append(fixed: UInt16(0))
        }
        guard key.isDescending else { return }
        let written = start.assumingMemoryBound(to: UInt8.self)
        for index in first..<count { written[index] = ~written[index] }
    }
}
