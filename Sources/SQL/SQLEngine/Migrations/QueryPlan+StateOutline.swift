extension QueryPlan {
    /// Describes the states of a Spark streaming query, and which of them feeds which. Plans with
    /// equal outlines can continue from each other's checkpoints.
    package var stateOutline: [String] {
        var lines: [String] = []
        var nearest: [Relation: [Int]] = [:]
        for relation in PlanGraph(outputs.map(\.relation)).relations {
            let inputs = relation.inputs.flatMap { nearest[$0] ?? [] }
            nearest[relation] = inputs
            guard let state = relation.storedState else { continue }

            nearest[relation] = [lines.count]
            lines.append("\(state) \(inputs)")
        }
        return lines + outputs.map { "\(nearest[$0.relation] ?? [])" }
    }
}

extension Relation {
    fileprivate var storedState: String? {
        switch kind {
        case .spark(.watermark(_, _, let stream)): "watermark \(stream)"
        case .spark(.deduplicate(let spec)): "deduplicate \(describe(spec.keys))"
        case .spark(.aggregate), .spark(.sessions), .spark(.streamJoin), .spark(.python),
            .analytics, .sort, .rank:
            stateDescription
        default: nil
        }
    }
}
