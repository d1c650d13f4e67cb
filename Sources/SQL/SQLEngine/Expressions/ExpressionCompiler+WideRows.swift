internal import MillraceStreams
internal import SQLValues

/// Where every 64th field of a ROW column starts. Without it, each field skips all earlier ones.
final class FieldPositions {
    static var spacing: Int { 64 }

    /// For each row: the `frame.batchNumber`, and the offsets that were found in that batch.
    private var rows = [(batch: Int, offsets: [Int])](repeating: (-1, []), count: Batch.capacity)

    /// A reader whose next value is the field.
    func reader(at index: Int, of value: Bytes, row: Int, batch: Int) -> ValueReader {
        if rows[row].batch != batch {
            rows[row].batch = batch
            rows[row].offsets.removeAll(keepingCapacity: true)
            rows[row].offsets.append(0)
        }

        let known = min(index / Self.spacing, rows[row].offsets.count - 1)
        var reader = ValueReader(Bytes(rebasing: value.dropFirst(rows[row].offsets[known])))
        for _ in known..<index / Self.spacing {
            for _ in 0..<Self.spacing { reader.skip() }
            rows[row].offsets.append(value.count - reader.rest.count)
        }
        for _ in 0..<index % Self.spacing { reader.skip() }
        return reader
    }
}

extension ExpressionCompiler {
    /// Compiles a field that is far from the start of a ROW column; nil for other fields.
    func distantField(_ index: Int, _ expression: BoundExpression) -> Step? {
        let source = expression.operands[0]
        guard index >= FieldPositions.spacing, source.columnPath != nil else { return nil }

        let positions = fieldPositions[source] ?? FieldPositions()
        fieldPositions[source] = positions
        let storage = expression.type.storage
        return apply([source], type: expression.type) { [frame] call in
            var reader = positions.reader(
                at: index, of: call.text(0), row: call.row, batch: frame.batchNumber)
            call.set(from: &reader, storage)
        }
    }
}
