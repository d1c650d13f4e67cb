internal import SQLValues

// The properties of expressions that decide which rewrites are valid.
extension BoundExpression {
    /// A comparison of two expressions.
    package struct Comparison {
        package var name: String
        package var left: BoundExpression
        package var right: BoundExpression

        /// The same comparison with its operands exchanged.
        package var mirrored: Comparison {
            let names = ["<": ">", "<=": ">=", ">": "<", ">=": "<="]
            return Comparison(name: names[name] ?? name, left: right, right: left)
        }
    }

    private static let comparisons: Set = ["=", "<>", "<", "<=", ">", ">="]
    private static let arithmetic: Set = ["+", "-", "*", "/", "%", "NEGATE"]

    /// Whether some row could cause an error. An unknown function is assumed to fail.
    package var canFail: Bool { !isTotalOperation || operands.contains(where: \.canFail) }

    /// Whether the expression can be evaluated earlier, for rows that would not have reached it.
    package var isMovable: Bool { isDeterministic && !canFail }

    /// Whether evaluating the expression twice is harmless.
    package var isCheap: Bool {
        size <= 16 && isDeterministic && operands.allSatisfy(\.isCheap)
            && (isTotalOperation || Self.arithmetic.contains(callName ?? ""))
    }

    /// Whether a copy of the expression would repeat a Python call or draw another random value.
    package var isUnrepeatable: Bool { callsPython || !randomCalls.isEmpty }

    package var callsPython: Bool {
        if case .python = kind { true } else { operands.contains(where: \.callsPython) }
    }

    private var isTotalOperation: Bool {
        switch kind {
        case .column, .literal, .field: return true
        case .python, .deferred: return false
        case .cast(let orNull):
            return orNull || type == .string || isWideningCast
                || isIntervalWidening
        case .call where callName == "/" || callName == "%":
            return type.isInteger && (operands.last?.integerConstant ?? 0) > 0
        case .call where callName == "LIKE":
            return operands.count == 2 && operands[1].literalValue != nil
        case .call(let kernel): return kernel.neverFails || timeShift != nil
        }
    }

    /// Whether this is a cast that widens intervals, and changes nothing else.
    var isIntervalWidening: Bool {
        guard case .cast = kind else { return false }
        return operands[0].type != type && operands[0].type.isEqualOrWidens(to: type)
    }

    /// Whether this is a cast that accepts every value and keeps the order.
    private var isWideningCast: Bool {
        guard case .cast = kind else { return false }
        let source = operands[0].type
        switch (source, type) {
        case (.null, _): return true
        case (.timestamp(let old), .timestamp(let new)): return old <= new
        case (.timestampLTZ(let old), .timestampLTZ(let new)): return old <= new
        case (.decimal(let digits, let scale), .decimal(let newDigits, let newScale)):
            return scale <= newScale && digits - scale <= newDigits - newScale
        case (_, .double): return source.isNumeric
        case (_, .decimal(let digits, let scale)):
            return source.integerRange.map { String($0.upperBound).count <= digits - scale } == true
        default:
            guard let old = source.integerRange, let new = type.integerRange else { return false }
            return old.upperBound <= new.upperBound
        }
    }

    /// The expression without widening casts around it.
    package var unwidened: BoundExpression { isWideningCast ? operands[0].unwidened : self }

    package var integerConstant: Int64? {
        let value = unwidened
        return value.type.isInteger ? value.literalValue?.integerValue : nil
    }

    /// The parts of a timestamp plus or minus a constant duration, in microseconds.
    private var timeShift: (time: BoundExpression, offset: Int64)? {
        guard type.isTimestamp, let name = callName else { return nil }
        func shift(_ time: BoundExpression, _ count: Int64?, _ unit: Int64?) -> (Self, Int64)? {
            guard let count, let unit, time.type.isTimestamp,
                count.magnitude < (1 << 52) / unit.magnitude
            else { return nil }
            return (time, count * unit)
        }
        func duration(_ operand: BoundExpression) -> Int64? {
            operand.type.isDayTimeInterval ? operand.literalValue?.integerValue : nil
        }
        switch (name, operands.count) {
        case ("+", 2):
            return shift(operands[0], duration(operands[1]), 1)
                ?? shift(operands[1], duration(operands[0]), 1)
        case ("-", 2): return shift(operands[0], duration(operands[1]), -1)
        default: return nil
        }
    }

    /// The column and the offset, if the expression is a timestamp column plus a constant.
    package var shiftedColumn: (column: Int, offset: Int64)? {
        let bare = unwidened
        if let column = bare.columnIndex { return bare.type.isTimestamp ? (column, 0) : nil }
        guard let (time, offset) = bare.timeShift, let inner = time.shiftedColumn,
            inner.offset.magnitude < 1 << 52
        else { return nil }
        return (inner.column, inner.offset + offset)
    }

    package var comparison: Comparison? {
        guard let name = callName, operands.count == 2,
            Self.comparisons.contains(name) || name == "IS NOT DISTINCT FROM"
        else { return nil }
        // Spark compares structs by their sort keys, which are equal if the structs are.
        let isOfSortKeys =
            name == "=" && operands.allSatisfy { $0.callName == "SORT KEY" }
            && operands[0].operands[0].type == operands[1].operands[0].type
        let values = isOfSortKeys ? operands.map(\.operands[0]) : operands
        return Comparison(name: name, left: values[0], right: values[1])
    }

    /// Columns for which NULL prevents the condition from being true.
    package var nullRejectedColumns: [Int] {
        var tested: [BoundExpression] = []
        if let comparison, comparison.name != "IS NOT DISTINCT FROM" {
            tested = [comparison.left, comparison.right]
        }
        if callName == "NOT", operands[0].callName == "IS NULL" { tested = operands[0].operands }
        return tested.compactMap { $0.unwidened.columnIndex ?? $0.shiftedColumn?.column }
    }

    /// Columns whose NULL makes the result NULL.
    package var requiredColumns: [Int] {
        switch kind {
        case .column(let index): return [index]
        case .cast, .field: return operands.flatMap(\.requiredColumns)
        case .call(let kernel):
            let isStrict =
                kernel.row != nil && !kernel.traits.contains(.acceptsNull)
                || Self.comparisons.contains(kernel.name) || Self.arithmetic.contains(kernel.name)
            return isStrict ? operands.flatMap(\.requiredColumns) : []
        default: return []
        }
    }

    package func mappingColumns(_ map: (Int) -> Int) -> BoundExpression {
        replacingColumns { .column(map($0), $1) }
    }

    /// The expression over the input of a project with these expressions.
    package func substituting(_ expressions: [BoundExpression]) -> BoundExpression {
        replacingColumns { index, _ in expressions[index] }
    }

    /// The expression for rows that satisfy the condition, and NULL for other rows.
    package func guarded(by condition: BoundExpression) -> BoundExpression {
        BoundExpression(.call(.choice), [condition, self, .literal(.null, type)], type: type)
    }

    /// The column and then the field indices, if the expression only selects a nested field.
    package var columnPath: [Int]? {
        switch kind {
        case .column(let index): [index]
        case .field(let index): operands[0].columnPath.map { $0 + [index] }
        default: nil
        }
    }

    /// The columns and nested fields that the expression reads, once for each use.
    package var usedPaths: [[Int]] { columnPath.map { [$0] } ?? operands.flatMap(\.usedPaths) }

    /// The nested field of this ROW expression that the indices select.
    package func selecting(_ path: ArraySlice<Int>) -> BoundExpression {
        path.reduce(self) { row, index in
            guard case .row(let fields) = row.type else { return row }
            return BoundExpression(.field(index), [row], type: fields[index].type)
        }
    }
}
