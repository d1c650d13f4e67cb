internal import MillraceStreams
internal import SQLValues

/// The memory of one aggregate call in one group. All zeros stand for no input.
typealias Cell = UnsafeMutableRawPointer

/// Computes one aggregate function for any number of groups.
protocol Accumulator: AnyObject {
    /// The size of a cell in bytes.
    var cellSize: Int { get }
    func add(_ input: AccumulatorInput)
    /// Encodes a cell. This is a stored format.
    func write(_ cell: Cell, to writer: ValueWriter)
    /// Adds an encoded cell, whose rows count as later than those already in `cell`.
    func merge(_ reader: inout ValueReader, into cell: Cell)
    func result(of cell: Cell, into column: Column, at row: Int) throws(DataError)
    /// Completes deferred work on a cell, before it is stored or after it got its retained values.
    func settle(_ cell: Cell)
    /// Releases the memory that cells use outside the arena, when all cells are discarded.
    func removeAll()
}

extension Accumulator {
    func settle(_ cell: Cell) {}
    func removeAll() {}
}

/// Rows for an accumulator. It gets NULLs only if its call keeps them.
struct AccumulatorInput {
    let values: Column
    let rows: Selection
    let details: UnsafeMutablePointer<RowDetails>
    /// The group of each row.
    let groups: UnsafeMutablePointer<Cell>
    /// The position of the cell within a group.
    let offset: Int

    @inline(__always)
    func state<State>(_ row: Int, as _: State.Type) -> UnsafeMutablePointer<State> {
        (groups[row] + offset).assumingMemoryBound(to: State.self)
    }
}

/// Passes single encoded values to an accumulator.
final class ValueFeeder {
    /// Holds the current value in row 0.
    let column: Column
    private let selection = UnsafeMutablePointer<Int>.allocate(capacity: 1)
    private let details = UnsafeMutablePointer<RowDetails>.allocate(capacity: 1)
    private let target = UnsafeMutablePointer<Cell>.allocate(capacity: 1)

    init(_ type: SQLType) {
        // Each call has a feeder in each lane, so a wide plan has thousands.
        column = Column(type, capacity: 1)
        selection.initialize(to: 0)
    }

    deinit {
        selection.deallocate()
        details.deallocate()
        target.deallocate()
    }

    func decode(_ value: Bytes) {
        var reader = ValueReader(value)
        reader.read(into: column, at: 0, borrows: true)
    }

    func feed(_ value: Bytes, weight: Int64, to accumulator: any Accumulator, cell: Cell) {
        decode(value)
        details.initialize(to: RowDetails(weight: weight))
        target.initialize(to: cell)
        accumulator.add(
            AccumulatorInput(
                values: column, rows: Selection(start: selection, count: 1), details: details,
                groups: target, offset: 0))
    }
}

/// A growing byte string within a cell. Its memory belongs to an arena.
struct CellBytes {
    private var start: UnsafeMutablePointer<UInt8>?
    private(set) var count = 0
    private var capacity = 0

    var bytes: Bytes { Bytes(start: start, count: count) }

    mutating func removeAll() { count = 0 }

    mutating func removeFirst(_ size: Int) {
        start = start.map { $0 + size }
        count = count - size
        capacity = capacity - size
    }

    mutating func append(_ more: Bytes, in arena: Arena) {
        guard let source = more.baseAddress, more.count > 0 else { return }
        if count + more.count > capacity {
            capacity = max(count + more.count, capacity * 2)
            let larger = arena.allocate(capacity)
            if let start { larger.initialize(from: start, count: count) }
            start = larger
        }
        start?.advanced(by: count).update(from: source, count: more.count)
        count += more.count
    }
}

extension DataError {
    static func aggregateOverflow(_ name: String, _ type: SQLType) -> DataError {
        let advice =
            type.storage == .real ? "scale its argument down" : "CAST its argument to DOUBLE"
        return DataError("overflow: the result of \(name) does not fit in \(type); \(advice)")
    }
}
