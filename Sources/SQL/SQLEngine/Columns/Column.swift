package import MillraceStreams
package import SQLValues

/// The values of one column for up to `Batch.capacity` rows, indexed by row.
///
/// The typed pointers share their memory; use the one for `storage`. The value of a NULL or of a
/// row that is not selected is undefined.
package final class Column {
    package let type: SQLType
    package let storage: SQLType.Storage
    /// Whether a value can contain a negative zero.
    package let hasReals: Bool
    package let nulls: UnsafeMutablePointer<Bool>
    /// Holds the bytes that were copied. The column's owner resets it between batches.
    package let arena: Arena
    private let values: UnsafeMutableRawPointer

    package init(_ type: SQLType, arena: Arena = Arena(), capacity: Int = Batch.capacity) {
        self.type = type
        storage = type.storage
        self.arena = arena
        hasReals = type.hasReals
        nulls = .allocate(capacity: capacity)
        nulls.initialize(repeating: true, count: capacity)
        let size = capacity * (storage == .integer || storage == .real ? 8 : 16)
        values = .allocate(byteCount: size, alignment: 16)
        values.initializeMemory(as: UInt8.self, repeating: 0, count: size)
    }

    deinit {
        nulls.deallocate()
        values.deallocate()
    }

    /// Is valid as long as the column.
    package var memory: ColumnMemory { ColumnMemory(storage, nulls: nulls, values: values) }
    package var integers: UnsafeMutablePointer<Int64> { values.assumingMemoryBound(to: Int64.self) }
    package var reals: UnsafeMutablePointer<Double> { values.assumingMemoryBound(to: Double.self) }
    package var decimals: UnsafeMutablePointer<Int128> {
        values.assumingMemoryBound(to: Int128.self)
    }
    /// Points into `arena` or into other memory that lasts as long as the batch.
    package var strings: UnsafeMutablePointer<Bytes> { values.assumingMemoryBound(to: Bytes.self) }

    package func set(_ row: Int, integer: Int64) {
        nulls[row] = false
        integers[row] = integer
    }
    package func set(_ row: Int, real: Double) {
        nulls[row] = false
        reals[row] = real
    }
    package func set(_ row: Int, decimal: Int128) {
        nulls[row] = false
        decimals[row] = decimal
    }
    package func set(_ row: Int, borrowing bytes: Bytes) {
        nulls[row] = false
        strings[row] = bytes
    }
    package func set(_ row: Int, copying bytes: Bytes) { set(row, borrowing: arena.copy(bytes)) }

    /// Takes a value from a column with the same storage.
    /// - Parameter borrows: the other column's bytes outlast this column's batch.
    @inline(__always)
    package func set(_ row: Int, from other: Column, at source: Int, borrows: Bool = false) {
        guard !other.nulls[source] else { return nulls[row] = true }
        switch storage {
        case .integer: set(row, integer: other.integers[source])
        case .real: set(row, real: other.reals[source])
        case .decimal: set(row, decimal: other.decimals[source])
        case .bytes:
            set(row, borrowing: borrows ? other.strings[source] : arena.copy(other.strings[source]))
        }
    }

    /// Fills the first rows with these rows of a column that has the same storage. Bytes are
    /// borrowed.
    func set(from other: Column, rows: Selection) {
        func gather<Value>(
            _ source: UnsafeMutablePointer<Value>, _ target: UnsafeMutablePointer<Value>
        ) {
            for index in rows.indices { target[index] = source[rows[index]] }
        }
        gather(other.nulls, nulls)
        switch storage {
        case .integer: gather(other.integers, integers)
        case .real: gather(other.reals, reals)
        case .decimal: gather(other.decimals, decimals)
        case .bytes: gather(other.strings, strings)
        }
    }

    /// A row's value. This allocates memory for strings and nested values.
    package subscript(row: Int) -> SQLValue {
        get {
            guard !nulls[row] else { return .null }
            switch storage {
            case .integer: return .integer(integers[row])
            case .real: return .real(reals[row])
            case .decimal: return .decimal(decimals[row])
            case .bytes: return ValueReader.content(strings[row], as: type)
            }
        }
        set {
            switch newValue {
            case .null: nulls[row] = true
            case .integer(let value): set(row, integer: value)
            case .real(let value): set(row, real: value)
            case .decimal(let value): set(row, decimal: value)
            case .bytes(let bytes): bytes.withUnsafeBufferPointer { set(row, copying: $0) }
            case .list(let items):
                let writer = ValueWriter()
                for item in items { writer.append(item) }
                withExtendedLifetime(writer) { set(row, copying: writer.bytes) }
            }
        }
    }
}

/// Memory for the strings of a batch. Addresses are stable until `reset`.
package final class Arena {
    private static let blockBytes = 32 << 10

    private var blocks: [UnsafeMutablePointer<UInt8>] = []
    private var large: [UnsafeMutablePointer<UInt8>] = []
    private var usedBlocks = 0
    private var next: UnsafeMutablePointer<UInt8>?
    private var room = 0
    /// The bytes allocated since `reset`.
    package private(set) var byteCount = 0

    package init() {}

    deinit { for block in blocks + large { block.deallocate() } }

    @inline(__always)
    package func allocate(_ count: Int) -> UnsafeMutablePointer<UInt8> {
        byteCount += count
        guard count <= room, let start = next else { return allocateSlowly(count) }
        next = start + count
        room = room - count
        return start
    }

    private func allocateSlowly(_ count: Int) -> UnsafeMutablePointer<UInt8> {
        if count > Self.blockBytes / 4 {
            let block = UnsafeMutablePointer<UInt8>.allocate(capacity: count)
            large.append(block)
            return block
        }
        if usedBlocks == blocks.count { blocks.append(.allocate(capacity: Self.blockBytes)) }
        let block = blocks[usedBlocks]
        usedBlocks = usedBlocks + 1
        next = block + count
        room = Self.blockBytes - count
        return block
    }

    @inline(__always)
    package func copy(_ bytes: Bytes) -> Bytes {
        guard let source = bytes.baseAddress, bytes.count > 0 else { return .empty }
        let target = allocate(bytes.count)
        target.initialize(from: source, count: bytes.count)
        return Bytes(start: target, count: bytes.count)
    }

    /// Like `reset`, and returns the memory to the system.
    package func release() {
        reset()
        for block in blocks { block.deallocate() }
        blocks = []
    }

    package func reset() {
        while let block = large.popLast() { block.deallocate() }
        usedBlocks = 0
        next = nil
        room = 0
        byteCount = 0
    }
}
