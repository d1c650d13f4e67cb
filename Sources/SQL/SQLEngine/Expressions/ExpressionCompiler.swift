internal import MillraceStreams
internal import SQLValues

/// Turns expressions into evaluators. It assigns columns like registers: a column is reused once
/// the expression that reads it is computed, so memory depends on depth and not on size.
final class ExpressionCompiler {
    /// A compiled expression.
    struct Step {
        /// The column that it writes, if that is reusable.
        var register: Column?
        let evaluate: Evaluator
    }

    /// The value of a `LET`.
    private final class Binding { var column = Column(.null) }

    private static let constantsMax = 256

    let frame: EvaluationFrame
    /// By `from_json` call.
    var parsedJSON: [BoundExpression: ParsedJSONFields] = [:]
    /// Whether the expression that is being compiled is a part of an `invariant`.
    var isInInvariant = false
    private var spare: [SQLType: [Column]] = [:]
    private var constants: [BoundExpression: Column] = [:]
    private var bindings: [Binding] = []

    init(_ frame: EvaluationFrame) { self.frame = frame }

    func takeRegister(_ type: SQLType) -> Column {
        spare[type]?.popLast() ?? Column(type, arena: frame.arena)
    }

    func release(_ step: Step) {
        if let column = step.register { spare[column.type, default: []].append(column) }
    }

    func compile(_ expression: BoundExpression) -> Step {
        if expression.operands.isEmpty || isInInvariant { return compileOperation(expression) }
        if frame.context != nil, expression.isConstant { return invariant(expression) }
        return repeated(expression) ?? compileOperation(expression)
    }

    /// Compiles an expression whose outermost operation runs for every selected row.
    func compileOperation(_ expression: BoundExpression) -> Step {
        let operands = expression.operands
        let type = expression.type
        switch expression.kind {
        case .column(let index): return Step { [frame] _ in frame.input[index] }
        case .literal(let value): return constant(expression, value)
        case .python(let function): return python(function, operands, type: type)
        case .field(let index):
            if let step = parsedField(expression) ?? distantField(index, expression) { return step }
            let storage = type.storage
            return apply(operands, type: type) { call in
                var reader = ValueReader(call.text(0))
                for _ in 0..<index { reader.skip() }
                call.set(from: &reader, storage)
            }
        case .cast(let orNull):
            let convert = FunctionFactory.conversion(from: operands[0].type, to: type, frame)
            guard orNull else { return apply(operands, type: type, convert) }
            let site = FunctionFactory(name: "CAST", operands: operands, type: type, frame: frame)
            return apply(operands, type: type, site.givingNullOnFailure(convert))
        case .call(let kernel):
            let site = FunctionFactory(
                name: kernel.name, operands: operands, type: type, frame: frame)
            return kernel.compile(self, site)
        case .deferred:
            return apply(operands, type: type) { _ in
                throw DataError("an aggregate, an OVER function or a subquery is not allowed here")
            }
        }
    }

    /// Computes a value once for a body that refers to it with `boundValue`.
    func binding(_ expression: BoundExpression, in use: BoundExpression) -> Step {
        let value = compile(expression)
        let binding = Binding()
        bindings.append(binding)
        let body = compile(use)
        bindings.removeLast()
        release(value)
        return Step(register: body.register) { rows in
            binding.column = value.evaluate(rows)
            return body.evaluate(rows)
        }
    }

    /// The value of the nearest `binding`.
    func boundValue() -> Step {
        let binding = bindings.last ?? Binding()
        return Step { _ in binding.column }
    }

    private func constant(_ expression: BoundExpression, _ value: SQLValue) -> Step {
        // A negative zero equals zero, so it must not share that column.
        let isShared = !expression.hasNegativeZero
        if isShared, let column = constants[expression] { return Step { _ in column } }
        guard !isShared || constants.count < Self.constantsMax else {
            let result = takeRegister(expression.type)
            let stored = ValueWriter()
            stored.append(value)
            return Step(register: result) { rows in
                for row in rows {
                    var reader = ValueReader(stored.bytes)
                    reader.read(into: result, at: row, borrows: true)
                }
                return result
            }
        }
        let column = Column(expression.type)
        column[0] = value
        for row in 1..<Batch.capacity { column.set(row, from: column, at: 0, borrows: true) }
        if isShared { constants[expression] = column }
        return Step { _ in column }
    }

    /// Calls a function for each row. Unless it accepts NULL, a NULL argument gives NULL.
    func apply(
        _ operands: [BoundExpression], type: SQLType, acceptsNull: Bool = false,
        _ function: @escaping RowFunction
    ) -> Step {
        applyToBatch(operands, type: type, required: acceptsNull ? 0 : operands.count) {
            [frame] in $0.forEachRow(frame, function)
        }
    }

    /// Calls a function for each batch.
    /// - Parameter required: the number of leading operands whose NULL gives NULL. The function
    ///   does not get such rows.
    func applyToBatch(
        _ operands: [BoundExpression], type: SQLType, required: Int,
        _ function: @escaping (BatchCall) -> Void
    ) -> Step {
        let result = takeRegister(type)
        let steps = operands.map(compile)
        steps.forEach(release)
        let slots = CallSlots(result: result, arguments: steps.count)
        let nullable = (0..<required).filter { operands[$0].literalValue ?? .null == .null }
        return Step(register: result) { [frame] rows in
            let start = slots.start
            for index in steps.indices { start[index + 1] = .init(steps[index].evaluate(rows)) }

            let resultNulls = result.nulls
            for row in rows { resultNulls[row] = true }

            var call = BatchCall(slots: start, rows: rows)
            var present: RowList?
            for index in nullable {
                let nulls = start[index + 1].nulls
                guard call.rows.contains(where: { nulls[$0] }) else { continue }

                var list = RowList(start: (present ?? frame.takeRowList()).start)
                for row in call.rows { list.append(row, if: !nulls[row]) }
                call.rows = list.rows
                present = list
            }

            function(call)
            if let present { frame.release(present) }
            return result
        }
    }

    private func python(
        _ function: PythonFunction, _ operands: [BoundExpression], type: SQLType
    ) -> Step {
        // The host tells the uses of an iterator function apart by their result columns.
        let isIterator = function.pickled?.evaluation == .seriesIterator
        let result = isIterator ? Column(type, arena: frame.arena) : takeRegister(type)
        let steps = operands.map(compile)
        steps.forEach(release)
        return Step(register: isIterator ? nil : result) { [frame] rows in
            let arguments = steps.map { $0.evaluate(rows) }
            var wanted = frame.takeRowList()
            defer { frame.release(wanted) }
            for row in rows {
                result.nulls[row] = true
                if frame.errors.isEmpty || frame.errors[row] == nil { wanted.append(row) }
            }
            guard wanted.count > 0, !frame.hasLaneFailed else { return result }
            do {
                try frame.context?.functionHost.call(
                    function, arguments: arguments, rows: wanted.rows, result: result
                ) { frame.fail($0, $1) }
            } catch {
                for row in rows { result.nulls[row] = true }
                frame.hasLaneFailed = true
                frame.context?.fail(error)
            }
            return result
        }
    }
}
