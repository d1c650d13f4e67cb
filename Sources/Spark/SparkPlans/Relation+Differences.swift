internal import SQLLanguage

extension Relation {
    /// The differences from Spark that this operator's types and constants show.
    var sparkDifferences: [SparkDifference] {
        switch kind {
        case .project(let values), .tableFunction(_, let values, _): values.flatMap(\.differences)
        case .values(let rows): rows.joined().flatMap(\.differences)
        case .filter(let condition): condition.differences
        case .join(let join): join.condition?.differences ?? []
        case .aggregate(_, let calls), .windowAggregate(_, _, let calls):
            calls.contains(where: isMeanOfDecimals) ? [.decimalMean] : []
        case .over(let over): over.calls.contains(where: isMeanOfDecimals) ? [.decimalMean] : []
        default: []
        }
    }

    /// The argument of these functions is a pair of y and x, both cast to double.
    private func isMeanOfDecimals(_ call: AggregateCall) -> Bool {
        guard let side = ["REGR_AVGY", "REGR_AVGX"].firstIndex(of: call.name),
            case .project(let values) = inputs[0].kind,
            let number = values[call.arguments[0]].operands.dropFirst(side).first,
            case .cast = number.kind
        else { return false }
        return number.operands[0].type.storage == .decimal && number.written == nil
    }
}

extension BoundExpression {
    fileprivate var differences: [SparkDifference] {
        var found = operands.flatMap(\.differences)
        guard let written else { return found }

        if let difference = SparkDifference(written) { found.append(difference) }
        guard literalValue != nil else { return found }

        if let difference = SparkDifference(folding: written, to: type) { found.append(difference) }
        return found + written.arguments.flatMap(\.differences)
    }
}
