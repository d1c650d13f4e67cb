internal import MillraceStreams
internal import SQLValues

/// Joins rows with a `JoinTable`, and emits the results in the order of those rows.
///
/// The condition is tested for whole batches. For that, a row's pairs are followed by the row
/// alone, which is kept or dropped once their results are known.
final class JoinProbe {
    private static var noPartner: Int { -1 }

    private let context: OperatorContext
    private let kind: JoinSpec.Kind
    private let emitsPairs: Bool
    private let condition: ExpressionProgram?
    private let hasCondition: Bool
    /// Whether the condition is tested after each pair instead of for a whole batch.
    private let testsEachPair: Bool
    /// `flush` empties it before it is full.
    private let rows: BatchBuilder
    private let leftColumns: [Column]
    private let rightColumns: [Column]
    private let resultColumns: [Column]
    /// Whether each row has a match, which is the last column of a mark join.
    private let marks = Column(.boolean)
    /// For each of `rows`, the number of the table's entry.
    private let partners = UnsafeMutablePointer<Int>.allocate(capacity: Batch.capacity)
    /// The batch that is being joined, and its row for each of `rows`. `flush` takes their values.
    private var source: (columns: [Column], side: JoinSide)?
    private let sourceRows = UnsafeMutablePointer<Int>.allocate(capacity: Batch.capacity)
    private var sourceRow = 0
    private let selected = SelectionBuffer()
    private let prefix = ValueWriter()
    /// Whether a tested pair has matched since the last row without a partner.
    private var hasTestedMatch = false
    /// Whether the row that is being joined is known to have a match.
    private var hasMatch = false
    /// In a full join, a bit for each entry of the table.
    private var matchedEntries: [UInt64] = []

    /// - Parameter stopsAtFirstMatch: If the result has no pairs, those after a row's first match
    ///   cause no errors.
    init(
        _ context: OperatorContext, _ relation: Relation, _ join: JoinSpec,
        stopsAtFirstMatch: Bool = false
    ) {
        self.context = context
        kind = join.kind
        emitsPairs = join.kind.hasRightColumns
        condition = join.condition.map { ExpressionProgram([$0], context) }
        hasCondition = join.condition != nil
        let canFail = join.condition?.canFail ?? false
        testsEachPair = stopsAtFirstMatch && canFail && !join.kind.hasRightColumns

        let left = relation.inputs[0].types
        rows = BatchBuilder(left + (join.testsExistence ? [] : relation.inputs[1].types)) { _ in }
        leftColumns = Array(rows.columns[..<left.count])
        rightColumns = Array(rows.columns[left.count...])
        resultColumns = emitsPairs ? rows.columns : leftColumns + (kind == .mark ? [marks] : [])
    }

    deinit {
        partners.deallocate()
        sourceRows.deallocate()
    }

    /// Joins rows without encoding them, and emits all their results.
    func join(
        _ batch: Batch, keys: UnsafeBufferPointer<KeyBytes>, side: JoinSide, with table: JoinTable,
        view: StateStore
    ) {
        source = (batch.columns, side)
        for (index, key) in zip(batch.rows, keys) {
            sourceRow = index
            let row = JoinQueue.Row(key: key.bytes, values: .empty, details: batch.details[index])
            join(row, key: key, side: side, with: table, view: view)
        }
        flush()
        source = nil
    }

    /// - Parameter view: as in `JoinTable.forEach`.
    /// - Returns: whether the row has a match. With a condition, that may not be known yet.
    @discardableResult
    func join(
        _ row: JoinQueue.Row, key: KeyBytes, side: JoinSide, with table: JoinTable, view: StateStore
    ) -> Bool {
        hasMatch = false
        // If one match suffices, a row with many partners tests them in growing portions.
        var nextTest = hasCondition && !emitsPairs ? 8 : Int.max
        var partnerCount = 0

        table.forEach(key: key, view: view, buffer: prefix) { match in
            if emitsPairs || hasCondition { addPair(row, side: side, match) }
            partnerCount += 1
            if testsEachPair || partnerCount == nextTest {
                flush()
                nextTest = partnerCount * 4
            }
            if !hasCondition {
                hasMatch = true
                noteMatch(of: match.number)
            }
            return emitsPairs || !hasMatch
        }
        if kind != .inner { addAlone(row, side: side, hasMatch: hasMatch) }
        return hasMatch
    }

    /// Adds what a row contributes by itself, after all its pairs.
    func addAlone(_ row: JoinQueue.Row, side: JoinSide, hasMatch: Bool) {
        guard hasCondition || keepsAlone(hasMatch: hasMatch) else { return }

        let index = add(row, side: side, partner: .empty, number: Self.noPartner)
        marks.set(index, integer: hasMatch ? 1 : 0)
    }

    private func keepsAlone(hasMatch: Bool) -> Bool { kind == .mark || hasMatch == (kind == .semi) }

    private func addPair(_ row: JoinQueue.Row, side: JoinSide, _ match: JoinTable.Match) {
        guard let weight = context.pairWeight(row.details.weight, match.weight) else { return }

        var pair = row
        pair.details.weight = weight
        _ = add(pair, side: side, partner: match.row, number: match.number)
    }

    private func add(_ row: JoinQueue.Row, side: JoinSide, partner: Bytes, number: Int) -> Int {
        if rows.isFull { flush() }

        let index = rows.addRow(row.details)
        var other = ValueReader(partner)
        other.read(into: side == .left ? rightColumns : leftColumns, at: index)
        if source == nil {
            var own = ValueReader(row.values)
            own.read(into: side == .left ? leftColumns : rightColumns, at: index)
        }
        sourceRows[index] = sourceRow
        partners[index] = number
        context.wiring.spend(row.values.count + partner.count)
        return index
    }

    func flush() {
        guard rows.count > 0 else { return }

        if let source {
            let taken = Selection(start: sourceRows, count: rows.count)
            for (column, values) in zip(
                source.side == .left ? leftColumns : rightColumns, source.columns)
            {
                column.set(from: values, rows: taken)
            }
        }

        var batch = rows.batch
        if let condition {
            batch.rows = kind == .inner ? condition.filter(batch).rows : select(batch, condition)
        }
        batch.columns = resultColumns
        context.emit(batch)
        rows.removeAll()
    }

    private func select(_ batch: Batch, _ condition: ExpressionProgram) -> Selection {
        selected.removeAll()
        for row in batch.rows where partners[row] != Self.noPartner { selected.append(row) }
        let pairs = Batch(columns: batch.columns, rows: selected.rows, details: batch.details)
        let passed = pairs.rows.isEmpty ? pairs.rows : condition.filter(pairs).rows

        var next = 0
        selected.removeAll()
        for row in batch.rows {
            if partners[row] == Self.noPartner {
                marks.set(row, integer: hasTestedMatch ? 1 : 0)
                if keepsAlone(hasMatch: hasTestedMatch) { selected.append(row) }
                hasTestedMatch = false
            } else if next < passed.count, passed[next] == row {
                next += 1
                hasTestedMatch = true
                noteMatch(of: partners[row])
                if emitsPairs { selected.append(row) }
            }
        }
        hasMatch = hasTestedMatch
        return selected.rows
    }

    private func noteMatch(of number: Int) {
        guard kind == .full else { return }

        while matchedEntries.count <= number >> 6 { matchedEntries.append(0) }
        matchedEntries[number >> 6] |= 1 << UInt64(number & 63)
    }

    /// Whether an entry of a full join's table had a match before the last `flush`.
    func isMatched(_ number: Int) -> Bool {
        number >> 6 < matchedEntries.count
            && matchedEntries[number >> 6] & 1 << UInt64(number & 63) != 0
    }
}
