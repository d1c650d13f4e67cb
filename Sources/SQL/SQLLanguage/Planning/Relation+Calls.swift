extension Relation.Kind {
    /// The operator with calls in its expressions replaced, innermost first.
    /// - Parameter replacement: Returns nil to keep a call.
    package func replacingCalls(
        includingPython: Bool = false, _ replacement: (BoundExpression) throws -> BoundExpression?
    ) rethrows -> Self {
        func replaced(_ expression: BoundExpression) throws -> BoundExpression {
            if expression.columnIndex != nil { return expression }
            let result = BoundExpression(
                expression.kind, try expression.operands.map(replaced), type: expression.type
            ).written(as: expression.written)
            switch result.kind {
            case .python where includingPython, .call: break
            default: return result
            }
            return try replacement(result)?.written(as: expression.written) ?? result
        }
        switch self {
        case .project(let expressions): return .project(try expressions.map(replaced))
        case .filter(let condition): return .filter(try replaced(condition))
        case .tableFunction(let function, let arguments, let isOuter):
            return .tableFunction(
                function, arguments: try arguments.map(replaced), isOuter: isOuter)
        case .join(var join):
            join.condition = try join.condition.map(replaced)
            return .join(join)
        default: return self
        }
    }
}
