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
}

/// Rows for an accumulator. Only SINGLE_VALUE gets NULLs.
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
    private let selection = SelectionBuffer()
    private let details = UnsafeMutablePointer<RowDetails>.allocate(capacity: 1)
    private let target = UnsafeMutablePointer<Cell>.allocate(capacity: 1)

    init(_ type: SQLType) {
        column = Column(type)
        selection.append(0)
    }

    deinit {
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
                values: column, rows: selection.rows, details: details, groups: target, offset: 0))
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
        (start, count, capacity) = (start.map { $0 + size }, count - size, capacity - size)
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

/// One aggregate call with its accumulator and the position of its cell.
final class CallSlot {
    /// Why the call keeps a count of each of its values outside its cell.
    enum Retention {
        case none
        /// The accumulator gets each value once.
        case distinct
        /// MIN or MAX with retractions. The accumulator gets the extreme value.
        case minimum, maximum
    }

    let call: AggregateCall
    let retention: Retention
    let accumulator: any Accumulator
    let feeder: ValueFeeder
    let offset: Int
    /// The arguments for which a NULL skips the row.
    let requiredColumns: [Int]

    init(_ call: AggregateCall, types: [SQLType], retracts: Bool, offset: Int, arena: Arena) {
        let type = call.arguments.first.map { types[$0] } ?? .null
        (self.call, self.offset, feeder) = (call, offset, ValueFeeder(type))
        requiredColumns = call.function.acceptsNull ? [] : call.arguments
        switch call.function.method {
        case .invertible(let make):
            accumulator = make(call, type, arena)
            retention = call.isDistinct ? .distinct : .none
        case .extreme(let isMaximum, let make):
            accumulator = make(call, type, arena)
            retention = !retracts ? .none : isMaximum ? .maximum : .minimum
        case .ordered(let reading, let make):
            accumulator =
                retracts || call.isDistinct
                ? HistoryAccumulator(call, reading, type, arena: arena) { make(call, type, $0) }
                : make(call, type, arena)
            retention = .none
        case .numbering, .lag: preconditionFailure("OverFrames computes \(call.name)")
        }
    }

    func cell(in group: Group) -> Cell { Cell(group) + offset }

    func feed(_ value: Bytes, weight: Int64, to group: Group) {
        feeder.feed(value, weight: weight, to: accumulator, cell: cell(in: group))
    }
}

extension DataError {
    static func aggregateOverflow(_ name: String, _ type: SQLType) -> DataError {
        let advice =
            type.storage == .real ? "scale its argument down" : "CAST its argument to DOUBLE"
        return DataError("overflow: the result of \(name) does not fit in \(type); \(advice)")
    }
}
