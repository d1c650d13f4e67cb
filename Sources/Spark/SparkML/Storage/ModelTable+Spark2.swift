internal import SQLValues
internal import SparkKernels

// The tables whose layout changed with Spark 3.
extension ModelTable {
    /// Converts a table `data` of Spark 2.4. New columns get the values that Spark gives them.
    func upgradedFromSpark2(_ kind: StageClass) -> ModelTable {
        guard case .model(let type) = kind.role, let first = fields.first else { return self }

        if type == StringIndexerModel.self {
            return adding("labelsArray", .array(first.type)) { .list([$0[0]]) }
        }
        if type == NaiveBayesModel.self {
            let empty = Matrix(rows: 0, columns: 0).sqlValue(compresses: false)
            return adding("sigma", .matrix) { _ in empty }
        }
        return type == TreeModel.self ? withRowCounts : self
    }

    private func adding(_ name: String, _ type: SQLType, value: @escaping ([SQLValue]) -> SQLValue)
        -> ModelTable
    {
        ModelTable(fields + [SparkField(name, type)], rows: rows.lazy.map { $0 + [value($0)] })
    }

    /// The nodes of a tree or an ensemble, with -1 for their unknown numbers of training rows.
    private var withRowCounts: ModelTable {
        let name = "rawCount"
        let oldNode = SQLType.row(Tree.nodeFields.filter { $0.name != name })
        guard fields.count == 2, fields[1].type == oldNode,
            let place = Tree.nodeFields.firstIndex(where: { $0.name == name })
        else { return adding(name, .bigint) { _ in .integer(-1) } }

        let upgraded = rows.lazy.map { row -> [SQLValue] in
            guard var node = row[1].items else { return row }
            node.insert(.integer(-1), at: place)
            return [row[0], .list(node)]
        }
        return ModelTable(
            [fields[0], SparkField(fields[1].name, .row(Tree.nodeFields))], rows: upgraded)
    }
}
