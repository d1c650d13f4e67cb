/// Finds the watermarks that the relations of a plan read.
final class WatermarkPaths {
    private let roots: [Relation]
    private var known: [Relation: [Int]] = [:]

    init(_ graph: PlanGraph) { roots = graph.roots }

    /// The `stream` of each watermark, once for each path to it.
    func streams(of relation: Relation) -> [Int] {
        if case .spark(.watermark(_, _, let stream)) = relation.kind { return [stream] }
        if let found = known[relation] { return found }

        let found = relation.inputs.flatMap { streams(of: $0) }
        known[relation] = found
        return found
    }

    /// Whether the relation reads watermarks, and the plan has no second path to any of them.
    func isOnlyReader(_ relation: Relation) -> Bool {
        let own = Set(streams(of: relation))
        let all = roots.flatMap { streams(of: $0) }
        return !own.isEmpty && all.count(where: { own.contains($0) }) == own.count
    }

    /// Whether the plan has the same states with a filter above or below the relation. Equal paths
    /// share their states, and a join of streams stores the columns that later filters read.
    func keepsStates(withFilterAbove relation: Relation) -> Bool {
        isOnlyReader(relation)
            && !PlanGraph([relation]).relations.contains { step in
                if case .join = step.kind { step.inputs.allSatisfy(\.isStreaming) } else { false }
            }
    }
}
