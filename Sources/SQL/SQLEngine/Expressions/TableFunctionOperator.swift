internal import MillraceStreams
internal import SQLValues

/// Joins each row with the rows that a table function gives for it.
final class TableFunctionOperator {
    private let context: OperatorContext
    private let function: TableFunction
    private let program: ExpressionProgram
    private let isOuter: Bool
    private let output: BatchBuilder

    init(
        _ context: OperatorContext, _ function: TableFunction, arguments: [BoundExpression],
        isOuter: Bool, output: BatchBuilder
    ) {
        (self.context, self.function) = (context, function)
        (self.isOuter, self.output) = (isOuter, output)
        program = ExpressionProgram(arguments, context)
    }

    func receive(_ batch: Batch) {
        let added = Array(output.columns.dropFirst(batch.columns.count))
        program.run(batch) { input, arguments in
            switch function {
            case .replicate: replicate(input, arguments)
            case .sparkWindows: break  // `SparkWindowAssigner` computes them.
            case .unnest(let withOrdinality):
                unnest(input, arguments, into: added, withOrdinality: withOrdinality)
            case .python(let function): call(function, input, arguments, into: added)
            }
            // The output borrows the bytes of the input and of the arguments.
            output.flush()
        }
    }

    /// Starts an output row with the columns of an input row.
    private func copy(_ row: Int, of input: Batch, times: Int64 = 1) -> Int {
        var details = input.details[row]
        details.weight *= times
        let target = output.addRow(details)
        for index in input.columns.indices {
            output.columns[index].set(target, from: input.columns[index], at: row, borrows: true)
        }
        return target
    }

    private func pad(_ row: Int, of input: Batch, _ added: [Column]) {
        guard isOuter else { return }
        let target = copy(row, of: input)
        for column in added { column.nulls[target] = true }
    }

    private func replicate(_ input: Batch, _ arguments: Batch) {
        let counts = arguments.columns[0]
        for row in arguments.rows where !counts.nulls[row] && counts.integers[row] > 0 {
            let (times, details) = (counts.integers[row], input.details[row])
            if details.weight.multipliedReportingOverflow(by: times).overflow {
                context.reject(details, DataError("overflow: a row has too many copies"))
            } else {
                _ = copy(row, of: input, times: times)
            }
        }
    }

    private func unnest(
        _ input: Batch, _ arguments: Batch, into added: [Column], withOrdinality: Bool
    ) {
        let (containers, fields) = (arguments.columns[0], added.dropLast(withOrdinality ? 1 : 0))
        let hasRows = if case .array(.row) = containers.type { true } else { false }
        let only = fields.count == 1 && !hasRows ? fields.first : nil
        let texts = only.flatMap {
            $0.storage == .bytes ? (nulls: $0.nulls, values: $0.strings) : nil
        }
        let (ordinals, output) = (withOrdinality ? added.last : nil, output)
        // The input's columns are copied for a whole batch, one column at a time.
        withUnsafeTemporaryAllocation(of: Int.self, capacity: Batch.capacity) { sources in
            var count = 0
            @inline(__always)
            func addRow(for row: Int) -> Int {
                if count == Batch.capacity {
                    output.pass(Selection(rebasing: sources[..<count]), of: input)
                    count = 0
                }
                sources[count] = row
                count += 1
                return count - 1
            }
            for row in arguments.rows {
                var reader = ValueReader(containers.nulls[row] ? .empty : containers.strings[row])
                var position: Int64 = 0
                if reader.isAtEnd, isOuter {
                    let target = addRow(for: row)
                    for column in added { column.nulls[target] = true }
                }
                while !reader.isAtEnd {
                    let target = addRow(for: row)
                    if let texts {
                        let text = reader.bytes()
                        (texts.nulls[target], texts.values[target]) = (text == nil, text ?? .empty)
                    } else {
                        var values = hasRows ? ValueReader(reader.bytes() ?? .empty) : reader
                        if let only {
                            values.read(into: only, at: target)
                        } else {
                            for column in fields {
                                values.read(into: column, at: target, borrows: true)
                            }
                        }
                        if !hasRows { reader = values }
                    }
                    position += 1
                    ordinals?.set(target, integer: position)
                }
            }
            output.pass(Selection(rebasing: sources[..<count]), of: input)
        }
    }

    private func call(
        _ function: PythonFunction, _ input: Batch, _ arguments: Batch, into added: [Column]
    ) {
        guard !arguments.rows.isEmpty else { return }
        // The results are collected first, because the next operators may call Python too.
        let results = ValueWriter()
        var (spans, rejected) = ([(row: Int, bytes: Range<Int>)](), Set<Int>())
        do {
            try context.functionHost.callTable(
                function, arguments: arguments.columns, rows: arguments.rows,
                emit: { row, bytes in
                    spans.append((row, results.count..<results.count + bytes.count))
                    results.append(raw: bytes)
                },
                reject: { row, error in
                    rejected.insert(row)
                    context.reject(input.details[row], error)
                })
        } catch { return context.fail(error) }
        var rest = spans[...]
        for row in arguments.rows {
            let own = rest.prefix { $0.row == row }
            rest = rest.dropFirst(own.count)
            guard !rejected.contains(row) else { continue }
            if own.isEmpty { pad(row, of: input, added) }
            for span in own {
                var reader = ValueReader(Bytes(rebasing: results.bytes[span.bytes]))
                reader.read(into: added, at: copy(row, of: input))
            }
        }
        withExtendedLifetime(results) {}
    }
}
