internal import MillraceStreams
package import SQLValues

/// Arguments for a scalar `pandas_udf`.
package struct SeriesRequest {
    /// Consecutive rows of a Series.
    package typealias Part = (arguments: [Column], rows: Selection)

    package let function: PythonFunction
    /// Tells the uses of an iterator function apart.
    package let use: ObjectIdentifier
    /// The parts of each Series. Without any Series, the request ends the input of an iterator.
    package var series: [[Part]]

    package init(_ function: PythonFunction, use: AnyObject, series: [[Part]]) {
        self.function = function
        self.use = ObjectIdentifier(use)
        self.series = series
    }
}

/// Appends the result of a scalar `pandas_udf` to each row. A Series can have more rows than a
/// `Batch`, and an iterator function can read ahead, so rows wait here for their results.
final class SeriesBuffer {
    /// A Series also ends at this size, as with Spark's `maxBytesPerBatch`.
    private static let bytesMax = 64 << 20

    private let context: OperatorContext
    private let function: PythonFunction
    private let program: ExpressionProgram
    /// The input's columns, the result, and then the arguments.
    private let types: [SQLType]
    private let resultIndex: Int
    private let rowsMax: Int
    private let emit: (Batch) -> Void

    /// The Series that is being collected, and those that wait for the next request.
    private var open: [BatchBuilder] = []
    private var complete: [[BatchBuilder]] = []
    private var openRows = 0
    /// The parts that Python has received, and how many of their rows have results.
    private var sent: [BatchBuilder] = []
    private var filled = (parts: 0, rows: 0)
    private var spare: [BatchBuilder] = []
    private var hasCalled = false
    private var hasFailed = false

    init(
        _ function: PythonFunction, arguments: [BoundExpression], input: [SQLType],
        _ context: OperatorContext, emit: @escaping (Batch) -> Void
    ) {
        self.context = context
        self.function = function
        self.emit = emit
        program = ExpressionProgram(arguments, context)
        types = input + [function.results[0].type] + arguments.map(\.type)
        resultIndex = input.count

        let limit = context.query.settings.pandasBatchRows
        rowsMax = limit > 0 ? limit : .max
    }

    var isIterator: Bool { function.pickled?.evaluation == .seriesIterator }

    func receive(_ batch: Batch) {
        program.run(batch) { input, arguments in
            for source in arguments.rows where !hasFailed {
                if open.last?.isFull ?? true { beginPart() }
                let part = open[open.count - 1]
                let row = part.addRow(input.details[source])
                for index in 0..<resultIndex {
                    part.columns[index].set(row, from: input.columns[index], at: source)
                }
                part.columns[resultIndex].nulls[row] = true
                for (index, values) in arguments.columns.enumerated() {
                    part.columns[resultIndex + 1 + index].set(row, from: values, at: source)
                }

                openRows += 1
                if openRows == rowsMax { endSeries() }
            }
        }
    }

    /// Passes on all rows, unless an iterator function waits for more.
    func flush() {
        if openRows > 0 { endSeries() }
        if !complete.isEmpty { call() }
    }

    func endInput() {
        flush()
        if isIterator, hasCalled { call() }
        hasCalled = false
    }

    private func beginPart() {
        let held = (complete.joined() + open).reduce(0) { $0 + $1.byteCount }
        if held >= Self.bytesMax {
            if complete.isEmpty { flush() } else { call() }
        }
        open.append(spare.popLast() ?? BatchBuilder(types) { _ in })
    }

    private func endSeries() {
        complete.append(open)
        open = []
        openRows = 0

        // Several processes can share a request, but a LIMIT may need only the first Series.
        let wanted = hasCalled && !isIterator ? context.query.settings.resources.threadCount : 1
        if complete.count >= wanted { call() }
    }

    private func call() {
        let series = complete.map { parts in
            parts.map { part -> SeriesRequest.Part in
                (Array(part.columns[(resultIndex + 1)...]), part.batch.rows)
            }
        }
        sent += complete.joined()
        complete = []
        hasCalled = true
        guard !hasFailed else { return }

        do {
            let request = SeriesRequest(function, use: self, series: series)
            try context.functionHost.callSeries(request, next: nextResult)
        } catch {
            hasFailed = true
            return context.fail(error)
        }

        for part in sent.prefix(filled.parts) {
            var batch = part.batch
            batch.columns.removeSubrange((resultIndex + 1)...)
            emit(batch)
            part.removeAll()
            spare.append(part)
        }
        sent.removeFirst(filled.parts)
        filled.parts = 0
    }

    private func nextResult() -> (column: Column, row: Int)? {
        guard filled.parts < sent.count else { return nil }
        let part = sent[filled.parts]
        let row = filled.rows

        filled = row + 1 < part.count ? (filled.parts, row + 1) : (filled.parts + 1, 0)
        return (part.columns[resultIndex], row)
    }
}
