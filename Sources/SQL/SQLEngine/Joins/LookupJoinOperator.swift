internal import MillraceStreams
internal import SQLValues

/// Joins each batch with the rows that an external table has for its keys. It keeps no state.
final class LookupJoinOperator {
    private let context: OperatorContext
    private let table: any LookupTable
    private let output: JoinOutput
    /// Converts the left keys to text.
    private let keys: ExpressionProgram
    /// Converts the table's text to its column types.
    private let parser: ExpressionProgram
    /// Rows of the table as text. A row's weight is the index of its key plus one.
    private var texts: BatchBuilder?
    /// The encoded rows for each key of the batch.
    private var found: [[[UInt8]]] = []
    private let writer = ValueWriter()

    init(
        _ context: OperatorContext, _ relation: Relation, _ join: JoinSpec, table: any LookupTable,
        keys: [BoundExpression], parsed: [BoundExpression]
    ) {
        (self.context, self.table, output) = (context, table, JoinOutput(context, relation, join))
        (self.keys, parser) = (ExpressionProgram(keys, context), ExpressionProgram(parsed, context))
        texts = BatchBuilder(parsed.map { _ in .string }) { [unowned self] in
            collect(parser.run($0))
        }
    }

    private func collect(_ batch: Batch) {
        for row in batch.rows {
            writer.reset().append(batch.columns, at: row)
            found[Int(batch.details[row].weight) - 1].append(Array(writer.bytes))
        }
    }

    func receive(_ batch: Batch) {
        let converted = keys.run(batch)
        var (distinct, indices) = ([[String]](), [[SQLValue]: Int]())
        let wanted = converted.rows.map { row -> Int? in
            let key = converted.columns.map { $0[row] }
            guard !key.contains(.null) else { return nil }
            if indices[key] == nil {
                indices[key] = distinct.count
                distinct.append(key.compactMap(\.stringValue))
            }
            return indices[key]
        }
        do { try fetch(distinct) } catch { return context.fail(error) }
        for (row, index) in zip(converted.rows, wanted) {
            writer.reset().append(batch.columns, at: row)
            output.details = batch.details[row]
            let weight = batch.details[row].weight
            var hasMatch = false
            for right in index.map({ found[$0] }) ?? [] {
                right.withUnsafeBufferPointer { right in
                    guard output.matches(writer.bytes, right) else { return }
                    output.emitPair(writer.bytes, right, weight: weight)
                    hasMatch = true
                }
            }
            output.emitAlone(writer.bytes, side: .left, hasMatch: hasMatch, weight: weight)
        }
        output.flush()
    }

    private func fetch(_ keys: [[String]]) throws {
        found = keys.map { _ in [] }
        guard let texts, !keys.isEmpty else { return }
        for (key, values) in try table.rows(for: keys) where found.indices.contains(key) {
            let row = texts.addRow(RowDetails(weight: Int64(key) + 1))
            for (column, value) in zip(texts.columns, values) {
                column[row] = value.map(SQLValue.string) ?? .null
            }
        }
        texts.flush()
    }
}
