internal import MillraceStreams
internal import SQLValues

/// Tests pairs of encoded rows against a join's condition, and builds the result rows.
final class JoinOutput {
    private let context: OperatorContext
    private let kind: JoinSpec.Kind
    private let condition: ExpressionProgram?
    private let output: BatchBuilder
    /// Pairs that the condition has not seen yet.
    private let pairs: BatchBuilder
    private let leftCount: Int
    private let rightCount: Int
    /// The details of the row that is being joined.
    var details = RowDetails()

    init(_ context: OperatorContext, _ relation: Relation, _ join: JoinSpec) {
        let (left, right) = (relation.inputs[0].types, relation.inputs[1].types)
        let condition = join.condition.map { ExpressionProgram([$0], context) }
        (self.context, kind, self.condition) = (context, join.kind, condition)
        (leftCount, rightCount) = (left.count, right.count)
        output = context.makeOutput(relation.types)
        pairs = BatchBuilder(left + right) { context.emit(condition?.filter($0) ?? $0) }
    }

    /// Whether the result has the columns of both sides.
    var emitsPairs: Bool { ![.semi, .anti, .mark].contains(kind) }

    /// Whether a side's result depends on whether a row has a match.
    func tracksMatches(of side: JoinSide) -> Bool {
        kind == .full || (side == .left ? kind != .inner && kind != .right : kind == .right)
    }

    @inline(__always)
    private func add(_ left: Bytes, _ right: Bytes, weight: Int64, to builder: BatchBuilder) -> Int
    {
        details.weight = weight
        let (row, columns) = (builder.addRow(details), builder.columns)
        var reader = ValueReader(left)
        for index in 0..<leftCount { reader.read(into: columns[index], at: row) }
        guard builder === pairs || emitsPairs else { return row }
        reader = ValueReader(right)
        for index in 0..<rightCount { reader.read(into: columns[leftCount + index], at: row) }
        return row
    }

    /// The weight of a pair; nil, after failing the lane, if it is too large.
    func product(_ left: Int64, _ right: Int64) -> Int64? {
        let (product, overflows) = left.multipliedReportingOverflow(by: right)
        if !overflows, product.magnitude < 1 << 48 { return product }
        context.fail(DataError("overflow: the join gives too many equal rows"))
        return nil
    }

    /// Emits a pair if it satisfies the condition, which is tested later, for a whole batch.
    func emitCandidate(_ left: Bytes, _ right: Bytes, weight: Int64) {
        _ = add(left, right, weight: weight, to: pairs)
        context.wiring.spend(left.count + right.count)
    }

    /// Whether a pair satisfies the condition. Do not mix this with `emitCandidate`.
    func matches(_ left: Bytes, _ right: Bytes) -> Bool {
        guard let condition else { return true }
        _ = add(left, right, weight: 1, to: pairs)
        defer { pairs.removeAll() }
        return !condition.filter(pairs.batch).rows.isEmpty
    }

    /// Emits a pair that matches.
    func emitPair(_ left: Bytes, _ right: Bytes, weight: Int64) {
        guard emitsPairs else { return }
        _ = add(left, right, weight: weight, to: output)
        context.wiring.spend(left.count + right.count)
    }

    /// Emits what a row contributes by itself: a padded row, or a row of a semi-, anti- or mark
    /// join.
    func emitAlone(_ row: Bytes, side: JoinSide, hasMatch: Bool, weight: Int64) {
        guard tracksMatches(of: side), kind == .mark || hasMatch == (kind == .semi) else { return }
        let (left, right): (Bytes, Bytes) = side == .left ? (row, .empty) : (.empty, row)
        let index = add(left, right, weight: weight, to: output)
        if kind == .mark { output.columns[leftCount].set(index, integer: hasMatch ? 1 : 0) }
        context.wiring.spend(row.count)
    }

    func flush() {
        pairs.flush()
        output.flush()
    }
}

/// An input of a join.
enum JoinSide: UInt8 {
    case left, right

    var other: JoinSide { self == .left ? .right : .left }
}

extension JoinSpec {
    /// Whether an encoded key has a NULL that matches nothing.
    func isUnmatchable(_ key: Bytes) -> Bool {
        var reader = ValueReader(key)
        return keys.contains { reader.skip().first == 0 && !$0.matchesNull }
    }
}

extension ValueReader {
    /// The integer in one column of an encoded row; 0 for NULL.
    static func integer(in row: Bytes, column: Int) -> Int64 {
        var reader = ValueReader(row)
        for _ in 0..<column { reader.skip() }
        return reader.integer() ?? 0
    }
}
