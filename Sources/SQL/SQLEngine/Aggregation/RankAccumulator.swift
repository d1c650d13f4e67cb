internal import MillraceStreams
internal import SQLValues

/// Spark's PERCENTILE_APPROX, which returns some of its values. It does not accept retractions.
///
/// Values join the summary in portions of a fixed number. So the result depends on their order, but
/// not on how the lanes have divided them.
final class RankAccumulator<Key: FixedWidthInteger & UnsignedInteger & BitwiseCopyable>: Accumulator
{
    private struct State {
        /// An encoded `RankSummary`.
        var summary: CellBytes
        /// The keys of the later values.
        var waiting: CellBytes
    }

    private static var portionBytes: Int { 512 << 10 }
    /// A row with more copies joins the summary at once.
    private static var copiesMax: Int64 { 256 }
    private static var signBit: Key { 1 << (Key.bitWidth - 1) }

    private let fractions: [Double]
    private let accuracy: Int64
    private let isArray: Bool
    private let storage: SQLType.Storage
    private let arena: Arena
    private let encoded = ValueWriter()

    init(_ call: AggregateCall, _ type: SQLType, arena: Arena) {
        fractions = Fractions(call).values
        accuracy = call.constants.last?.integerValue ?? 10_000
        isArray = call.type != type
        storage = type.storage
        self.arena = arena
    }

    var cellSize: Int { MemoryLayout<State>.size }

    // MARK: Keys

    /// NaN is the highest number.
    @inline(__always)
    private func key(_ column: Column, at row: Int) -> Key {
        guard storage == .real else {
            let number = storage == .decimal ? column.decimals[row] : Int128(column.integers[row])
            return Key(truncatingIfNeeded: number) ^ Self.signBit
        }
        let bits = ValueWriter.canonicalBits(column.reals[row])
        return Key(truncatingIfNeeded: bits >> 63 == 0 ? bits | 1 << 63 : ~bits)
    }

    private func value(of key: Key) -> SQLValue {
        let bits = UInt64(truncatingIfNeeded: key)
        guard storage != .real else {
            return .real(Double(bitPattern: bits >> 63 == 0 ? ~bits : bits ^ 1 << 63))
        }
        let number = Int128(truncatingIfNeeded: key) &- Int128(truncatingIfNeeded: Self.signBit)
        return storage == .decimal ? .decimal(number) : .integer(Int64(number))
    }

    // MARK: Input

    func add(_ input: AccumulatorInput) {
        for row in input.rows {
            let state = input.state(row, as: State.self)
            let key = key(input.values, at: row)
            let copies = input.details[row].weight
            guard copies <= Self.copiesMax else {
                summarize(state, adding: RankSummary(key, copies: copies))
                continue
            }
            withUnsafeBytes(of: key) { bytes in
                for _ in 0..<max(copies, 0) {
                    append(bytes.assumingMemoryBound(to: UInt8.self), to: state)
                }
            }
        }
    }

    @inline(__always)
    private func append(_ keys: Bytes, to state: UnsafeMutablePointer<State>) {
        var rest = keys
        while !rest.isEmpty {
            let taken = rest.prefix(Self.portionBytes - state.pointee.waiting.count)
            state.pointee.waiting.append(Bytes(rebasing: taken), in: arena)
            rest = Bytes(rebasing: rest.dropFirst(taken.count))
            if state.pointee.waiting.count == Self.portionBytes { summarize(state) }
        }
    }

    /// The summary with the waiting values.
    private func summary(of state: State) -> RankSummary<Key> {
        let waiting = UnsafeRawBufferPointer(state.waiting.bytes)
        var keys = stride(from: 0, to: waiting.count, by: MemoryLayout<Key>.size).map {
            waiting.loadUnaligned(fromByteOffset: $0, as: Key.self)
        }
        keys.sortByRadix()

        var summary = RankSummary<Key>(state.summary.bytes)
        summary.merge(RankSummary(sorted: keys))
        return summary
    }

    private func summarize(
        _ state: UnsafeMutablePointer<State>, adding other: RankSummary<Key>? = nil
    ) {
        var summary = summary(of: state.pointee)
        if let other { summary.merge(other) }
        store(summary, in: state)
    }

    private func store(_ whole: consuming RankSummary<Key>, in state: UnsafeMutablePointer<State>) {
        whole.compress(accuracy: accuracy)
        whole.write(to: encoded.reset())
        state.pointee.waiting.removeAll()
        state.pointee.summary.removeAll()
        state.pointee.summary.append(encoded.bytes, in: arena)
    }

    // MARK: Encoding and results

    private func hasManyWaiting(_ state: State) -> Bool {
        state.waiting.count > max(state.summary.count / 8, 256)
    }

    /// Keeps the stored size near that of the summary.
    func settle(_ cell: Cell) {
        let state = cell.assumingMemoryBound(to: State.self)
        if hasManyWaiting(state.pointee) { summarize(state) }
    }

    /// The first value is the format version.
    func write(_ cell: Cell, to writer: ValueWriter) {
        let state = cell.load(as: State.self)
        writer.append(integer: 1)
        writer.append(bytes: state.summary.bytes)
        writer.append(bytes: state.waiting.bytes)
    }

    func merge(_ reader: inout ValueReader, into cell: Cell) {
        guard Self.readVersion(from: &reader) else { return }

        let state = cell.assumingMemoryBound(to: State.self)
        let summary = reader.bytes() ?? .empty
        if state.pointee.summary.count == 0 {
            state.pointee.summary.append(summary, in: arena)
        } else if !summary.isEmpty {
            summarize(state, adding: RankSummary(summary))
        }
        append(reader.bytes() ?? .empty, to: state)
    }

    func result(of cell: Cell, into column: Column, at row: Int) {
        let state = cell.assumingMemoryBound(to: State.self)
        let summary = summary(of: state.pointee)
        let values = fractions.compactMap(summary.key).map(value)
        column[row] = summary.count == 0 ? .null : isArray ? .list(values) : values[0]
        // A growing frame asks for a result after each row.
        if hasManyWaiting(state.pointee) { store(summary, in: state) }
    }
}
