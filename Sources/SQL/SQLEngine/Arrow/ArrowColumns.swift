package import MillraceStreams
package import SQLValues

/// Columns in the form that `ArrowBuffers.move` writes. They borrow the bytes of their message.
package final class ArrowColumns {
    /// A column, or a part of a nested one. It has no references to count.
    private struct Node {
        var layout = ArrowLayout.row
        var count = 0
        /// Empty if no value is NULL.
        var validity = Bytes.empty
        var values = Bytes.empty
        var offsets = Bytes.empty
        var children = UnsafeMutableBufferPointer<Node>(start: nil, count: 0)

        func deallocate() {
            for child in children { child.deallocate() }
            children.deallocate()
        }

        /// - Returns: false if a size or an offset is not valid, as in `readChildren`.
        private mutating func read(_ type: SQLType, from reader: inout ValueReader) -> Bool {
            func number() -> Int? {
                let bytes = reader.raw(4)
                return bytes.count == 4 ? Int(Self.load(bytes, 0) as UInt32) : nil
            }
            func buffer() -> Bytes? {
                guard let size = number(), size <= reader.rest.count else { return nil }
                return reader.raw(size)
            }

            guard let count = number(), number() != nil, let validity = buffer(),
                let values = buffer(), let offsets = buffer()
            else { return false }
            self = Node(
                layout: ArrowLayout(type), count: count, validity: validity, values: values,
                offsets: offsets)
            return readChildren(type.children, from: &reader) && isValid
        }

        mutating func readChildren(_ types: [SQLType], from reader: inout ValueReader) -> Bool {
            children = .allocate(capacity: types.count)
            children.initialize(repeating: Node())
            return types.indices.allSatisfy { children[$0].read(types[$0], from: &reader) }
        }

        private var isValid: Bool {
            let shortest = children.reduce(Int.max) { min($0, $1.count) }
            guard validity.isEmpty || 8 * validity.count >= count,
                8 * values.count >= count * layout.bitCount, layout != .row || shortest >= count
            else { return false }
            guard layout.hasOffsets, count > 0 else { return true }

            return offsets.count >= 4 * (count + 1) && offset(0) >= 0
                && (0..<count).allSatisfy { offset($0) <= offset($0 + 1) }
                && offset(count) <= (layout == .bytes ? values.count : shortest)
        }

        @inline(__always)
        private static func load<Number: BitwiseCopyable>(_ bytes: Bytes, _ index: Int) -> Number {
            UnsafeRawBufferPointer(bytes).loadUnaligned(
                fromByteOffset: index &* MemoryLayout<Number>.size, as: Number.self)
        }

        @inline(__always) private static func bit(_ bytes: Bytes, _ index: Int) -> Bool {
            bytes[index >> 3] >> (index & 7) & 1 != 0
        }

        @inline(__always) private func offset(_ index: Int) -> Int {
            Int(Self.load(offsets, index) as Int32)
        }

        @inline(__always) private func isNull(_ index: Int) -> Bool {
            validity.isEmpty ? layout == .null : !Self.bit(validity, index)
        }

        @inline(__always) private func integer(_ index: Int) -> Int64 {
            switch layout {
            case .int64: Self.load(values, index)
            case .int32: Int64(Self.load(values, index) as Int32)
            case .int16: Int64(Self.load(values, index) as Int16)
            case .int8: Int64(Self.load(values, index) as Int8)
            case .bit: Self.bit(values, index) ? 1 : 0
            case .nanoseconds: Self.load(values, index) as Int64 / 1000
            default: 0
            }
        }

        @inline(__always) private func real(_ index: Int) -> Double {
            layout == .float ? Double(Self.load(values, index) as Float) : Self.load(values, index)
        }

        @inline(__always) private func bytes(from first: Int, to end: Int) -> Bytes {
            Bytes(rebasing: values[offset(first)..<offset(end)])
        }

        func read(from first: Int, into column: Column, rows: Selection) {
            func fill<Value>(_ target: UnsafeMutablePointer<Value>, with value: (Int) -> Value) {
                for index in 0..<rows.count { target[rows[index]] = value(first &+ index) }
            }

            fill(column.nulls) { isNull($0) }
            switch layout {
            case .float, .double: fill(column.reals) { real($0) }
            case .decimal: fill(column.decimals) { Self.load(values, $0) }
            case .bytes:
                let copy = column.arena.copy(bytes(from: first, to: first + rows.count))
                let start = offset(first)
                fill(column.strings) {
                    Bytes(rebasing: copy[offset($0) - start..<offset($0 + 1) - start])
                }
            case .row, .list:
                let parts = ValueWriter()
                let arena = column.arena
                fill(column.strings) {
                    appendParts($0, to: parts.reset())
                    return arena.copy(parts.bytes)
                }
                withExtendedLifetime(parts) {}
            default: fill(column.integers) { integer($0) }
            }
        }

        func appendParts(_ index: Int, to output: ValueWriter) {
            for item in layout == .row ? index..<index + 1 : offset(index)..<offset(index + 1) {
                for child in 0..<children.count {
                    children[child].append(item, to: output)
                }
            }
        }

        @inline(__always) private func append(_ index: Int, to output: ValueWriter) {
            guard !isNull(index) else { return output.appendNull() }
            switch layout {
            case .float, .double: output.append(real: real(index))
            case .decimal: output.append(decimal: Self.load(values, index))
            case .bytes: output.append(bytes: bytes(from: index, to: index + 1))
            case .row, .list:
                let start = output.openNestedValue()
                appendParts(index, to: output)
                output.closeNestedValue(at: start)
            default: output.append(integer: integer(index))
            }
        }
    }

    /// Its children are the columns.
    private var root = Node()
    /// The size of the columns in the message.
    package private(set) var byteCount = 0

    /// Reads the start of a message. It returns nil if a size or an offset is not valid.
    package init?(_ message: Bytes, as types: [SQLType]) {
        var reader = ValueReader(message)
        guard root.readChildren(types, from: &reader), let count = root.children.first?.count,
            root.children.allSatisfy({ $0.count == count })
        else { return nil }

        root.count = count
        byteCount = message.count - reader.rest.count
    }

    deinit { root.deallocate() }

    package var rowCount: Int { root.count }

    /// Copies consecutive values of one column to the selected rows of a column of the same type.
    package func read(_ index: Int, from first: Int, into column: Column, rows: Selection) {
        precondition(first + rows.count <= rowCount, "a column is read past its end")
        if !rows.isEmpty { root.children[index].read(from: first, into: column, rows: rows) }
    }

    /// Appends all rows in `ValueWriter`'s encoding.
    package func appendRows(to output: ValueWriter) {
        let root = root
        for row in 0..<root.count { root.appendParts(row, to: output) }
        withExtendedLifetime(self) {}
    }
}
