internal import MillraceStreams
internal import SQLValues

/// The calls of scalar `pandas_udf` functions that an operator evaluates for all its rows. Each
/// becomes a further column of the input. A call in a branch stays in its expression.
struct SeriesCalls: Sendable {
    private(set) var calls: [(function: PythonFunction, arguments: [BoundExpression])] = []
    /// The expressions, which read those columns.
    private(set) var expressions: [BoundExpression] = []
    let input: [SQLType]

    init(in original: [BoundExpression], of relation: Relation, _ settings: QuerySettings) {
        input = relation.inputs[0].types
        let canWait = relation.inputs[0].isAppendOnly || settings.isBounded
        let rewritten = canWait ? original.map { extract(from: $0) } : original
        expressions = rewritten
    }

    private mutating func extract(from expression: BoundExpression) -> BoundExpression {
        guard expression.callsPython, expression.kind != .call(.inTimeZone) else {
            return expression
        }

        var operands = expression.operands
        var evaluated = operands.count
        if case .call(let kernel) = expression.kind, kernel.row == nil { evaluated = 1 }
        for index in 0..<evaluated { operands[index] = extract(from: operands[index]) }

        guard case .python(let function) = expression.kind, function.takesSeries else {
            return BoundExpression(expression.kind, operands, type: expression.type)
                .written(as: expression.written)
        }
        calls.append((function, operands))
        return .column(input.count + calls.count - 1, expression.type)
    }

    /// - Returns: the buffers in the order in which rows pass through them.
    fileprivate func makeBuffers(_ context: OperatorContext, emit: @escaping (Batch) -> Void)
        -> [SeriesBuffer]
    {
        var buffers: [SeriesBuffer] = []
        for (index, call) in calls.enumerated().reversed() {
            let types = input + calls[..<index].map { $0.function.results[0].type }
            let buffer = SeriesBuffer(
                call.function, arguments: call.arguments, input: types, context,
                emit: buffers.first?.receive ?? emit)
            buffers.insert(buffer, at: 0)
        }

        // The results of a round must precede those of the next lane.
        context.wiring.onFlush(context.node) { [buffers] in for buffer in buffers { buffer.flush() }
        }
        return buffers
    }
}

extension PythonFunction {
    /// Whether it is a scalar `pandas_udf`.
    package var takesSeries: Bool {
        pickled?.evaluation == .series || pickled?.evaluation == .seriesIterator
    }
}

extension QueryBuilder {
    /// Adds an operator whose function gets the input's columns and the results of the calls.
    func addSeriesTransform(
        _ kind: String, _ relation: Relation, _ series: SeriesCalls, _ make: @escaping RowTransform
    ) throws(ScriptError) -> RowStream {
        let input = try finalRows(of: relation.inputs[0])
        return addStep(kind, input: input, fields: relation.fields) { context in
            let buffers = series.makeBuffers(context, emit: make(context, context.emit))
            if buffers.contains(where: \.isIterator) {
                context.onInputEnd {
                    for buffer in buffers { buffer.endInput() }
                    return false
                }
            }
            return buffers[0].receive
        }
    }
}
