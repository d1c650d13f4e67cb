internal import MillraceStreams
package import SQLValues

/// Arguments for a scalar `pandas_udf`.
package struct SeriesRequest {
    /// Consecutive rows of a Series.
    package typealias Part = (arguments: [Column], rows: Selection)
    /// Returns the places of up to `count` further results; nil if all rows have theirs.
    package typealias NextRows = (_ count: Int) -> (column: Column, rows: Selection)?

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
    /// A batch of waiting rows.
    private struct Part {
        let rows: BatchBuilder
        /// Those that the function gets.
        let called = SelectionBuffer()
    }

    /// A Series also ends at this size, as with Spark's `maxBytesPerBatch`.
    private static let bytesMax = 64 << 20
    /// The sizes are checked after this many rows, or after each row if those exceed the bytes.
    private static let copiedRowsMax = 128
    private static let copiedBytesMax = 1 << 20
    /// A Series of this size ends with its Kafka partition, as in Spark, so that several processes
    /// can share the rows of a trigger.
    private static let sourceRowsMin = 128

    private let context: OperatorContext
    private let function: PythonFunction
    /// Computes the arguments, and then whether the function gets the row.
    private let program: ExpressionProgram
    /// The input's columns, the result, and then the arguments.
    private let types: [SQLType]
    private let resultIndex: Int
    private let rowsMax: Int
    private let emit: (Batch) -> Void

    /// The Series that is being collected, and those that wait for the next request.
    private var open: [Part] = []
    private var complete: [[Part]] = []
    private var openRows = 0
    private var openPartition: Int64?
    private var openSource: Int32 = 0
    /// The parts that Python has received, and how many of their rows have results.
    private var sent: [Part] = []
    private var filled = (parts: 0, rows: 0)
    private var spare: [Part] = []
    private let calledSources = SelectionBuffer()
    private var hasCalled = false
    private var hasFailed = false

    init(
        _ function: PythonFunction, arguments: [BoundExpression], condition: BoundExpression?,
        input: [SQLType], _ context: OperatorContext, emit: @escaping (Batch) -> Void
    ) {
        self.context = context
        self.function = function
        self.emit = emit
        program = ExpressionProgram(
            arguments + [condition ?? .literal(.boolean(true), .boolean)], context)
        types = input + [function.results[0].type] + arguments.map(\.type)
        resultIndex = input.count

        let limit = context.query.settings.pandasBatchRows
        rowsMax = limit > 0 ? limit : .max
    }

    var isIterator: Bool { function.pickled?.evaluation == .seriesIterator }

    func receive(_ batch: Batch) {
        program.run(batch) { input, arguments in
            var rest = arguments.rows
            while !rest.isEmpty, !hasFailed {
                let first = rowsOfOneSource(rest, input.details)
                let rows = rowsOfOnePartition(first, arguments.columns)
                if open.last?.rows.isFull ?? true { beginPart() }
                let count = add(rows, of: input, arguments.columns, to: open[open.count - 1])
                rest = Selection(rebasing: rest[count...])
                if openRows == rowsMax { endSeries() }
            }
        }
    }

    /// The first rows. Those of another Kafka partition end an open Series that is large enough.
    private func rowsOfOneSource(_ all: Selection, _ details: UnsafeMutablePointer<RowDetails>)
        -> Selection
    {
        guard !context.query.settings.isBounded, !isIterator else { return all }

        let source = details[all[0]].origin.partition
        let isNew = exchange(&openSource, with: source) != source
        if isNew, openRows >= Self.sourceRowsMin { endSeries() }
        let first = all.prefix(Self.copiedRowsMax)
        return Selection(rebasing: first.prefix { details[$0].origin.partition == source })
    }

    /// The first rows. If the function follows partitions, a new one ends the open Series.
    private func rowsOfOnePartition(_ all: Selection, _ arguments: [Column]) -> Selection {
        guard let pickled = function.pickled, pickled.followsPartitions,
            pickled.keywords.last == PickledFunction.partitionKeyword
        else { return all }

        let partitions = arguments[arguments.count - 2].integers
        let partition = partitions[all[0]]
        if exchange(&openPartition, with: partition) != partition, !open.isEmpty { endSeries() }
        return Selection(
            rebasing: all.prefix(Self.copiedRowsMax).prefix { partitions[$0] == partition })
    }

    /// Copies the first rows, as far as they fit into the part and into its Series.
    /// - Returns: their number.
    private func add(_ all: Selection, of input: Batch, _ arguments: [Column], to part: Part) -> Int
    {
        let condition = arguments[arguments.count - 1]
        let isUnknown = condition.nulls
        let isCalled = condition.integers
        let first = part.rows.count
        let calledBefore = part.called.count
        let room = min(Batch.capacity - first, rowsMax - openRows, Self.copiedRowsMax)
        var rows = Selection(rebasing: all.prefix(room))

        var bytes = 0
        for column in input.columns[..<resultIndex] { bytes += column.byteCount(of: rows) }
        for column in arguments { bytes += column.byteCount(of: rows) }
        if bytes > Self.copiedBytesMax { rows = Selection(rebasing: all.prefix(1)) }

        calledSources.removeAll()
        for source in rows {
            let row = part.rows.addRow(input.details[source])
            guard !isUnknown[source], isCalled[source] != 0 else { continue }
            part.called.append(row)
            calledSources.append(source)
        }
        openRows += calledSources.count

        let columns = part.rows.columns
        let added = Selection(rebasing: part.rows.batch.rows[first...])
        let called = Selection(rebasing: part.called.rows[calledBefore...])
        for index in 0..<resultIndex { columns[index].copy(rows, of: input.columns[index], added) }
        (columns[resultIndex].nulls + first).update(repeating: true, count: rows.count)
        for (index, values) in arguments.dropLast().enumerated() {
            columns[resultIndex + 1 + index].copy(calledSources.rows, of: values, called)
        }
        return rows.count
    }

    /// Passes on all rows, unless an iterator function waits for more.
    func flush() {
        if !open.isEmpty { endSeries() }
        if !complete.isEmpty { call() }
    }

    func endInput() {
        flush()
        if isIterator, hasCalled { call() }
        hasCalled = false
    }

    private func beginPart() {
        let held = (complete.joined() + open).reduce(0) { $0 + $1.rows.byteCount }
        if held >= Self.bytesMax {
            if complete.isEmpty { flush() } else { call() }
        }
        open.append(spare.popLast() ?? Part(rows: BatchBuilder(types) { _ in }))
    }

    private func endSeries() {
        complete.append(open)
        open = []
        openRows = 0

        // Several processes can share a request, but a LIMIT may need only the first Series.
        let wanted = hasCalled && !isIterator ? context.query.settings.resources.threadCount : 1
        if complete.count >= wanted { call() }
    }

    /// Sends the complete Series. If there are none, it ends the input of an iterator.
    private func call() {
        let endsInput = complete.isEmpty
        let series = complete.map(arguments).filter { !$0.isEmpty }
        sent += complete.joined()
        complete = []
        guard !hasFailed else { return }

        if endsInput || !series.isEmpty {
            hasCalled = true
            do {
                let request = SeriesRequest(function, use: self, series: series)
                try context.functionHost.callSeries(request, next: nextResults)
            } catch {
                hasFailed = true
                return context.fail(error)
            }
        }

        skipFilledParts()
        for part in sent.prefix(filled.parts) {
            var batch = part.rows.batch
            batch.columns.removeSubrange((resultIndex + 1)...)
            emit(batch)
            part.rows.removeAll()
            part.called.removeAll()
            spare.append(part)
        }
        sent.removeFirst(filled.parts)
        filled.parts = 0
    }

    private func arguments(of series: [Part]) -> [SeriesRequest.Part] {
        series.filter { $0.called.count > 0 }.map {
            (Array($0.rows.columns[(resultIndex + 1)...]), $0.called.rows)
        }
    }

    private func skipFilledParts() {
        while filled.parts < sent.count, filled.rows == sent[filled.parts].called.count {
            filled = (filled.parts + 1, 0)
        }
    }

    private func nextResults(_ count: Int) -> (column: Column, rows: Selection)? {
        skipFilledParts()
        guard filled.parts < sent.count else { return nil }

        let part = sent[filled.parts]
        let rows = Selection(rebasing: part.called.rows[filled.rows...].prefix(count))
        filled.rows += rows.count
        return (part.rows.columns[resultIndex], rows)
    }
}

extension Column {
    /// The size of the strings or nested values in these rows.
    fileprivate func byteCount(of rows: Selection) -> Int {
        guard storage == .bytes else { return 0 }
        return rows.reduce(0) { nulls[$1] ? $0 : $0 + strings[$1].count }
    }

    /// Sets the target rows to copies of these rows of another column.
    fileprivate func copy(_ rows: Selection, of other: Column, _ targets: Selection) {
        func move<Value>(
            _ source: UnsafeMutablePointer<Value>, _ target: UnsafeMutablePointer<Value>
        ) {
            for index in 0..<rows.count { target[targets[index]] = source[rows[index]] }
        }

        move(other.nulls, nulls)
        // A column of the type NULL has no values.
        guard other.storage == storage else { return }

        switch storage {
        case .integer, .real: move(other.integers, integers)
        case .decimal: move(other.decimals, decimals)
        case .bytes:
            move(other.strings, strings)
            for row in targets where !nulls[row] { strings[row] = arena.copy(strings[row]) }
        }
    }
}
