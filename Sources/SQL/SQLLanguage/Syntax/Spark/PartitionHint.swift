/// Spark's hint `COALESCE`, `REPARTITION` or `REPARTITION_BY_RANGE`.
package struct PartitionHint: Sendable {
    /// By the name of the hint.
    package static let rules: [String: Partitioning.Rule] = [
        "COALESCE": .coalesced, "REPARTITION": .hash, "REPARTITION_BY_RANGE": .range,
    ]

    package let rule: Partitioning.Rule
    package private(set) var count: Int64?
    package private(set) var keys: [ExpressionSyntax] = []

    package init(_ rule: Partitioning.Rule, parameters: [ExpressionSyntax]) throws(ScriptError) {
        self.rule = rule
        for parameter in parameters {
            switch parameter.kind {
            case .literal(.integer(let number), _): count = max(number, 1)
            case .literal(let name, .string):
                var key = parameter
                key.kind = .name(try Parser.sparkName(name.stringValue ?? ""))
                keys.append(key)
            default: keys.append(parameter)
            }
        }
    }
}
