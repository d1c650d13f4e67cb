/// Orders the tables of consecutive inner joins so that each has an equality with those before it.
struct JoinOrder {
    /// The joined relations as they are written, each with the range of its columns.
    private var tables: [(relation: Relation, columns: Range<Int>)] = []
    private var conditions: [BoundExpression]
    private let root: Relation

    /// - Parameter filters: conditions on the result of the joins.
    init(_ root: Relation, filters: [BoundExpression], isShared: (Relation) -> Bool) {
        self.root = root
        conditions = filters
        var rest = root
        while case .join(let join) = rest.kind, join.kind == .inner, join.timing == .unlimited,
            rest == root || !isShared(rest)
        {
            conditions = (join.condition?.conjuncts ?? []) + conditions
            tables.insert((rest.inputs[1], rest.inputs[0].fields.count..<rest.fields.count), at: 0)
            rest = rest.inputs[0]
        }
        tables.insert((rest, rest.fields.indices), at: 0)
    }

    /// The same rows from joins in a better order; nil if the written order is kept.
    func reordered() -> Relation? {
        let order = tables.count > 2 ? connectedOrder() : Array(tables.indices)
        guard order != Array(tables.indices) else { return nil }
        var places = Array(root.fields.indices)
        for (place, column) in order.flatMap({ tables[$0].columns }).enumerated() {
            places[column] = place
        }
        let product = order.dropFirst().reduce(tables[order[0]].relation) { left, index in
            let right = tables[index].relation
            return Relation(
                .join(JoinSpec(.inner, condition: nil)), inputs: [left, right],
                fields: left.fields + right.fields, at: root.position)
        }
        let filtered = product.filtered(by: conditions.map { $0.mappingColumns { places[$0] } })
        return root.copy(.project(places.map(filtered.reference)), inputs: [filtered])
    }

    private func connectedOrder() -> [Int] {
        func owners(_ expression: BoundExpression) -> Set<Int> {
            Set(
                expression.usedColumns.compactMap { column in
                    tables.firstIndex { $0.columns ~= column }
                })
        }
        let links = conditions.compactMap(\.comparison)
            .filter { $0.name == "=" || $0.name == "IS NOT DISTINCT FROM" }
            .flatMap { [(owners($0.left), owners($0.right)), (owners($0.right), owners($0.left))] }
            .filter { !$0.0.isEmpty && $0.1.count == 1 }
        var order = [0]
        var rest = Array(tables.indices.dropFirst())
        while !rest.isEmpty {
            let joined = Set(order)
            let linked = Set(links.filter { $0.0.isSubset(of: joined) }.flatMap(\.1))
            order.append(rest.remove(at: rest.firstIndex(where: linked.contains) ?? 0))
        }
        return order
    }
}
