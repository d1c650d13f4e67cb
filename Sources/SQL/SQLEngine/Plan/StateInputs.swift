internal import MillraceStreams
internal import SQLValues

/// What feeds each stateful operator of a plan. Checkpoints store this.
///
/// The states of one kind are numbered in the order of the plan, and `stateDescription` leaves out
/// tables and filters. This finds the operators and join sides that an edit has reordered.
package struct StateInputs: Codable, Equatable, Sendable {
    /// Hashes that describe one input, each in more detail than the one before.
    private struct Input: Codable, Equatable, Sendable {
        var tables: String
        var rows: String
        var state: String
    }

    /// The options that say what a Spark source reads.
    private static let sourceOptions: Set = [
        "subscribe", "subscribepattern", "assign", "path", "paths", "streamname",
        "kinesis.streamname", "table-name", "dbtable", "host", "port",
    ]

    /// By the kind of operator and its sink.
    private var inputs: [String: [Input]] = [:]
    /// The keys of each `applyInPandasWithState`, whose state is described only by types.
    package private(set) var pandasKeys: [[String]] = []

    package init(_ plan: QueryPlan) {
        var seen: Set<Relation> = []
        for output in plan.outputs {
            let sink = output.table.map { " for \($0.name.text)" } ?? ""
            // In the order in which `QueryBuilder` adds them.
            for relation in PlanGraph([output.relation]).relations
            where seen.insert(relation).inserted {
                add(relation, sink: sink)
            }
        }
    }

    /// Names the operators that would get each other's state; nil if there are none.
    package func reordered(since old: StateInputs) -> String? {
        let details: [(Input) -> String] = [\.tables, \.rows, \.state]
        return inputs.keys.sorted().first { kind in
            details.contains { detail in
                let before = old.inputs[kind, default: []].map(detail)
                return before.firstMove(to: inputs[kind, default: []].map(detail)) != nil
            }
        }
    }

    private mutating func add(_ relation: Relation, sink: String) {
        guard let kind = Self.statefulKind(of: relation) else { return }
        if case .spark(.python(let call)) = relation.kind {
            pandasKeys.append(relation.inputs[0].describe(Array(0..<call.keyCount)))
        }

        for input in relation.inputs {
            let steps = PlanGraph([input]).relations
            let tables = Set(steps.compactMap(Self.scannedTable)).sorted()
            let rows = tables + steps.flatMap(\.conditionDescriptions).sorted()
            inputs[kind + sink, default: []].append(
                Input(
                    tables: Manifest.hash(tables), rows: Manifest.hash(rows),
                    state: Manifest.hash(rows + [relation.stateDescription])))
        }
    }

    private static func statefulKind(of relation: Relation) -> String? {
        switch relation.kind {
        case .aggregate, .spark(.aggregate): "aggregations"
        case .windowAggregate, .spark(.sessions): "window aggregations"
        case .join(let join): join.timing == .lookup ? nil : "inputs of the joins"
        case .spark(.streamJoin): "inputs of the joins"
        case .spark(.deduplicate): "deduplications"
        case .spark(.python(let call)): call.state == nil ? nil : "stateful pandas functions"
        case .rank: "rankings"
        case .over: "OVER windows"
        case .match: "row patterns"
        default: nil
        }
    }

    private static func scannedTable(of relation: Relation) -> String? {
        guard case .scan(let table, _) = relation.kind else { return nil }
        guard table.isStream else { return table[option: "topic"] ?? table.name.text }
        let options = table.options.filter { sourceOptions.contains($0.key.lowercased()) }
        return options.map(\.value).joined(separator: "\n")
    }
}

extension Array where Element: Equatable {
    /// The first element that has left its position for another one.
    package func firstMove(to edited: [Element]) -> (from: Int, to: Int)? {
        func isChanged(_ index: Int) -> Bool {
            index >= Swift.min(count, edited.count) || self[index] != edited[index]
        }

        let targets = edited.indices.filter(isChanged)
        for index in indices where isChanged(index) {
            if let target = targets.first(where: { edited[$0] == self[index] }) {
                return (index, target)
            }
        }
        return nil
    }
}
