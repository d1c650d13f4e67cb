internal import MillraceStreams
internal import SQLValues

/// Computes a lambda function for many elements at once. The body is an ordinary expression over
/// a batch whose columns are the variables, followed by the enclosing columns that it uses.
final class LambdaEvaluator {
    /// The enclosing columns that the body uses. They are arguments of the higher-order call.
    let captured: [BoundExpression]
    private let firstCaptured: Int
    private let variableCount: Int
    private let frame: EvaluationFrame
    private let columns: [Column]
    private let body: Evaluator
    private let targets: ColumnTargets
    private let resultStorage: SQLType.Storage
    private var pending: RowList
    /// The row that `begin` has got.
    private var current: RowCall?
    private let results = ValueWriter()

    /// - Parameter firstCaptured: the index of the first captured value among the call's arguments.
    init(_ lambda: BoundExpression, firstCaptured: Int, in outer: EvaluationFrame) {
        let variables = Array(lambda.operands.dropFirst())
        var captured: [BoundExpression] = []
        func convert(_ value: BoundExpression, hidden: [[BoundExpression]]) -> BoundExpression {
            if value.columnIndex != nil {
                if !captured.contains(value) { captured.append(value) }
                return .column(variables.count + (captured.firstIndex(of: value) ?? 0), value.type)
            }
            if value.kind == .call(.lambdaVariable), !hidden.contains(value.operands),
                let index = variables.firstIndex(of: value)
            {
                return .column(index, value.type)
            }
            let declared = value.kind == .call(.lambda) ? value.operands.dropFirst() : []
            let hidden = hidden + declared.map(\.operands)
            return BoundExpression(
                value.kind, value.operands.map { convert($0, hidden: hidden) }, type: value.type)
        }
        let converted = convert(lambda.operands[0], hidden: [])
        frame =
            outer.context.map { EvaluationFrame($0, zone: outer.zone) }
            ?? EvaluationFrame(outer.settings, zone: outer.zone)
        frame.enclosing = (outer, variables.count)
        frame.share(among: [converted])
        body = ExpressionCompiler(frame).compile(converted).evaluate
        columns = (variables + captured).map { Column($0.type) }
        self.captured = captured
        self.firstCaptured = firstCaptured
        variableCount = variables.count
        targets = ColumnTargets(columns)
        resultStorage = converted.type.storage
        pending = frame.takeRowList()
    }

    /// Copies a row's captured values to the rows of its elements.
    @inline(__always)
    private func capture(_ call: RowCall, into rows: Range<Int>) {
        let all = targets.all
        for index in variableCount..<all.count {
            all[index].fill(rows, with: firstCaptured + index - variableCount, of: call)
        }
    }

    /// - Returns: nil if a row has an error.
    private func evaluate(_ rows: Selection) -> RowCall.Slot? {
        frame.begin(columns)
        let values = RowCall.Slot(body(rows))
        return frame.errors.isEmpty ? values : nil
    }

    // MARK: One row

    /// Starts the calls for a row, and forgets earlier results.
    func begin(_ call: RowCall) {
        current = call
        pending.count = 0
        results.reset()
    }

    /// Adds a call with encoded arguments, which must stay valid until `finish`. Empty bytes are
    /// NULL, and arguments without a variable are ignored.
    /// - Parameter position: replaces the second argument.
    func add(
        _ first: Bytes, _ second: Bytes = .empty, _ third: Bytes = .empty, position: Int64? = nil
    ) throws {
        if pending.count == Batch.capacity { try flush() }
        let row = pending.count
        let all = targets.all
        for index in 0..<variableCount {
            var reader = ValueReader(index == 0 ? first : index == 1 ? second : third)
            all[index].read(&reader, at: row)
        }
        if let position, variableCount == 2 { all[1][row].set(integer: position) }
        pending.append(row)
    }

    /// The encoded results of the calls since `begin` or `finish`. The next call overwrites them.
    func finish() throws -> Bytes {
        try flush()
        defer { results.reset() }
        return results.bytes
    }

    private func flush() throws {
        guard pending.count > 0, let current else { return }

        capture(current, into: 0..<pending.count)
        let rows = pending.drain()
        let values = evaluate(rows)
        if let failure = frame.errors.min(by: { $0.key < $1.key }) { throw failure.value }
        guard let values else { return }

        try ElementResults(values: values, storage: resultStorage, rows: rows.indices)
            .append(to: results, frame)
    }

    // MARK: Many rows

    /// Computes the elements of the arrays in the first argument, for as many rows at once as fit.
    /// - Parameters:
    ///   - singly: gets the rows that have too many elements, or among which one has an error.
    ///   - finish: sets a row's result from those of its elements.
    @inline(never)
    func mapElements(
        _ batch: BatchCall, in outer: EvaluationFrame, singly: (BatchCall) -> Void,
        finish: (RowCall, ElementResults) throws -> Void
    ) {
        var ends = frame.takeRowList()
        var first = 0
        while first < batch.rows.count {
            ends.count = 0
            gather(batch.part(first..<batch.rows.count), ends: &ends)
            let part = batch.part(first..<first + max(ends.count, 1))
            first += part.rows.count
            guard ends.count > 0, let values = evaluate(pending.rows) else {
                singly(part)
                continue
            }

            var elements = ElementResults(values: values, storage: resultStorage, rows: 0..<0)
            for (row, end) in zip(part.rows, ends.rows) {
                elements.rows = elements.rows.upperBound..<end
                do { try finish(batch[row], elements) } catch { outer.fail(row, error) }
            }
        }
        frame.release(ends)
    }

    /// Makes the elements of the first rows pending.
    /// - Parameter ends: gets the end of each row's elements.
    private func gather(_ batch: BatchCall, ends: inout RowList) {
        let element = targets.all[0]
        let position = variableCount == 2 ? targets.all[1] : nil
        let captures = !captured.isEmpty
        var list = RowList(start: pending.start)
        for row in batch.rows {
            let start = list.count
            var reader = ValueReader(batch[row].text(0))
            while !reader.isAtEnd, list.count < Batch.capacity {
                element.read(&reader, at: list.count)
                position?[list.count].set(integer: Int64(list.count &- start))
                list.append(list.count)
            }
            guard reader.isAtEnd else {
                list.count = start
                break
            }

            if captures { capture(batch[row], into: start..<list.count) }
            ends.append(list.count)
        }
        pending = list
    }

    /// Folds the arrays in the first argument into the second, for one position of all rows at a
    /// time. The state must not have bytes storage, because each evaluation frees earlier bytes.
    /// - Parameter finish: gets each row, and its final state as argument -1.
    /// - Returns: false, without a call of `finish`, if a row has an error.
    @inline(never)
    func fold(
        _ batch: BatchCall, in outer: EvaluationFrame, finish: (RowCall, RowCall) throws -> Void
    ) -> Bool {
        let state = targets.all[0]
        let element = targets.all[1]
        let readers = UnsafeMutablePointer<ValueReader>.allocate(capacity: Batch.capacity)
        defer { readers.deallocate() }

        var open = RowList(start: pending.start)
        for row in batch.rows {
            readers[row] = ValueReader(batch[row].text(0))
            state.fill(row..<row + 1, with: 1, of: batch[row])
            capture(batch[row], into: row..<row + 1)
            open.append(row, if: !readers[row].isAtEnd)
        }

        while open.count > 0 {
            for row in open.rows { element.read(&readers[row], at: row) }
            guard var values = evaluate(open.rows) else { return false }

            withUnsafeMutablePointer(to: &values) { slot in
                for row in open.drain() {
                    state.fill(row..<row + 1, with: -1, of: RowCall(slots: slot, row: row))
                    open.append(row, if: !readers[row].isAtEnd)
                }
            }
        }
        batch.forEachRow(outer) { try finish($0, state[$0.row]) }
        return true
    }
}

/// The results of a lambda function for the elements of one row.
struct ElementResults {
    fileprivate let values: RowCall.Slot
    fileprivate let storage: SQLType.Storage
    fileprivate(set) var rows: Range<Int>

    /// The integer or boolean at one of `rows`.
    @inline(__always)
    func integer(at row: Int) -> Int64? {
        values.nulls[row] ? nil : values.values.assumingMemoryBound(to: Int64.self)[row]
    }

    func append(to output: ValueWriter, _ frame: EvaluationFrame) throws {
        var values = values
        try withUnsafeMutablePointer(to: &values) { slot in
            for row in rows {
                RowCall(slots: slot, row: row).append(-1, storage, to: output)
                if output.count > EvaluationFrame.valueBytesMax {
                    try frame.checkSize(output.count)
                }
            }
        }
    }
}

extension ColumnTargets.Target {
    /// Sets rows to an argument.
    fileprivate func fill(_ rows: Range<Int>, with index: Int, of call: RowCall) {
        switch storage {
        case _ where call.isNull(index): for row in rows { self[row].setNull() }
        case .integer: for row in rows { self[row].set(integer: call.integer(index)) }
        case .decimal: for row in rows { self[row].set(decimal: call.decimal(index)) }
        case .bytes: for row in rows { self[row].set(text: call.text(index)) }
        case .real: for row in rows { self[row].set(real: call.real(index)) }
        }
    }
}
