/// Rewrites the calls whose meaning depends on the rest of a Spark plan.
enum SparkCalls {
    /// The position after a schema registry's prefix, as `substring` counts.
    private static let afterPrefix = SQLValue.integer(6)

    static func rewritten(_ roots: [Relation], settings: QuerySettings) -> [Relation] {
        // In append mode, Spark refuses such a window.
        let keepsMarks = settings.applies(.unmarkedWindows) && settings.outputMode != .append
        return PlanGraph(roots).rewritten { original, replaced in
            let relation = original.replacingInputs(replaced)
            var inputs = relation.inputs
            var isChanged = false

            let kind = relation.kind.replacingCalls(includingPython: true) { call in
                if canCutPrefix(call) { CutPrefixes.notePossible() }
                if call.kind == .call(.unmarkedTime), !keepsMarks {
                    isChanged = true
                    return call.operands[0]
                }
                guard call.callName == "FROM_AVRO", call.operands.count < 4,
                    let record = uncut(call.operands[0], in: relation, inputs: &inputs)
                else { return nil }

                isChanged = true
                let options =
                    call.operands.count < 3 ? [BoundExpression.literal(.string(""), .string)] : []
                return BoundExpression(
                    call.kind, call.operands + options + [record], type: call.type)
            }
            return isChanged ? relation.copy(kind, inputs: inputs) : relation
        }
    }

    private static func canCutPrefix(_ call: BoundExpression) -> Bool {
        guard call.type == .bytes else { return false }
        if case .python = call.kind { return true }
        return call.callName == "SUBSTR" && call.operands[1].literalValue == afterPrefix
    }

    /// The record from which a value has cut a registry's prefix, as an expression of a relation.
    /// If an earlier projection has cut it, the input gets a further column.
    private static func uncut(
        _ value: BoundExpression, in relation: Relation, inputs: inout [Relation]
    ) -> BoundExpression? {
        if value.callName == "SUBSTR", value.operands[1].literalValue == afterPrefix {
            return value.operands[0]
        }
        guard case .project = relation.kind, let column = value.columnIndex,
            let wider = appendingRecord(of: column, to: inputs[0])
        else { return nil }

        inputs = [wider]
        return .column(wider.fields.count - 1, .bytes)
    }

    private static func appendingRecord(of column: Int, to relation: Relation) -> Relation? {
        let fields = relation.fields + [SQLField("$record", .bytes)]
        var inputs = relation.inputs

        switch relation.kind {
        case .project(let values):
            return uncut(values[column], in: relation, inputs: &inputs).map {
                Relation(
                    .project(values + [$0]), inputs: inputs, fields: fields, at: relation.position)
            }
        case .filter, .spark(.watermark):
            return appendingRecord(of: column, to: inputs[0]).map {
                Relation(relation.kind, inputs: [$0], fields: fields, at: relation.position)
            }
        default: return nil
        }
    }
}
