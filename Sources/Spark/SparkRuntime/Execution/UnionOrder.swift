internal import SQLEngine
internal import SparkPlans
internal import SparkWire

/// Makes the inputs of each union emit their rows one after the other, as Spark's do. Programs such
/// as `new.union(old).dropDuplicates(keys)` depend on that.
///
/// Scans of files and stored rows run from left to right. An input that emits at another time, such
/// as a sort, is computed first and replaced with a scan of its rows. So is one that updates its
/// rows, because the operators that handle retractions do not keep the order.
struct UnionOrder {
    /// The relations whose order can affect the result.
    private var ordered: Set<Relation> = []
    private let graph: PlanGraph
    private let root: Relation

    /// - Parameter root: a planned batch query.
    init(_ root: Relation) {
        self.root = root
        graph = PlanGraph([root])
        var pending = [(root, true)]
        var seen = Set<Relation>()
        while let (next, isOrdered) = pending.popLast() {
            guard isOrdered ? ordered.insert(next).inserted : seen.insert(next).inserted else {
                continue
            }
            let usesOrder = next.usesInputOrder(ifOwnMatters: isOrdered)
            pending += next.inputs.map { ($0, usesOrder) }
        }
    }

    /// - Parameter store: runs a planned relation, and returns a scan of its rows.
    func rewrittenRoot(
        store: (Relation) throws(SparkError) -> Relation
    ) throws(SparkError) -> Relation {
        try root.rewritten { relation, inputs throws(SparkError) in
            var inputs = inputs
            if relation.kind == .union, ordered.contains(relation) {
                for index in inputs.indices {
                    if inputs[index].emitsWhileScanning {
                        inputs[index] = inputs[index].expanded
                    } else if index < inputs.count - 1 || !inputs[index].isAppendOnly
                        || mayEmitEarly(relation.inputs[index])
                    {
                        inputs[index] = try store(inputs[index])
                    }
                }
            }
            return relation.replacingInputs(inputs)
        }
    }

    /// Literal rows come first, and a shared relation runs for its first reader.
    private func mayEmitEarly(_ relation: Relation) -> Bool {
        if case .values = relation.kind { return true }
        return graph.isShared(relation) || relation.inputs.contains(where: mayEmitEarly)
    }
}

extension Relation {
    /// A tree in which no relation is shared.
    var expanded: Relation { with(kind, inputs: inputs.map(\.expanded)) }

    fileprivate var emitsWhileScanning: Bool {
        switch kind {
        case .scan(let table, _): SparkConnector(table) != .kafka
        case .project, .filter, .tableFunction, .union, .spark(.observe):
            inputs.allSatisfy(\.emitsWhileScanning)
        default: false
        }
    }

    fileprivate func usesInputOrder(ifOwnMatters isOrdered: Bool) -> Bool {
        switch kind {
        case .project(let expressions):
            isOrdered || !expressions.allSatisfy(\.isDeterministic)
        case .filter(let condition): isOrdered || !condition.isDeterministic
        case .tableFunction, .union, .spark(.observe): isOrdered
        case .aggregate(_, let calls):
            calls.contains { $0.function.dependsOnOrder || $0.name.hasSuffix("_BY") }
        case .join: false
        default: true
        }
    }
}
