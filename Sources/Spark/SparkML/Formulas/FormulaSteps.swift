internal import SQLLanguage
internal import SparkPlans

/// A stage of the pipeline in an `RFormulaModel`.
struct FormulaStep: Sendable {
    let params: Params
    /// nil for a transformer.
    let model: (any Model)?
}

/// A saved stage with a table, which only `RFormula` creates.
protocol FormulaHelper: Model {}

extension FormulaHelper {
    init(fitting stage: Stage, in session: any LearningSession) throws {
        throw stage.params.error("it has no estimator")
    }

    func details(_ params: Params) -> [String] { [] }
    func attribute(_ name: String, _ params: Params) -> Value? { nil }
}

/// Drops the intermediate columns.
struct ColumnPruner: FormulaHelper {
    private let names: [String]

    init(names: [String]) { self.names = names }

    init(reading saved: SavedModel) throws {
        names = try saved.row(["columnsToPrune": .array(.string)])[0].elements(\.stringValue)
    }

    func tables(_ params: Params) -> [String: ModelTable] {
        let row = [SQLValue.list(names.map(SQLValue.string))]
        return ["data": ModelTable(["columnsToPrune": .array(.string)], rows: [row])]
    }

    func transform(_ stage: inout Stage) throws {
        stage.table = try stage.table.dropping(Set(names))
    }
}

/// Replaces the intermediate columns' names in the names of the features.
struct VectorAttributeRewriter: FormulaHelper {
    private static var savedColumns: KeyValuePairs<String, SQLType> {
        ["vectorCol": .string, "prefixesToRewrite": .map(key: .string, value: .string)]
    }

    private let column: String
    private let replacements: [(old: String, new: String)]

    init(column: String, replacements: [(old: String, new: String)]) {
        self.column = column
        self.replacements = replacements
    }

    init(reading saved: SavedModel) throws {
        let row = try saved.row(Self.savedColumns)
        let texts = try row[1].elements(\.stringValue)
        column = row[0].stringValue ?? ""
        replacements = stride(from: 1, to: texts.count, by: 2).map { (texts[$0 - 1], texts[$0]) }
    }

    func tables(_ params: Params) -> [String: ModelTable] {
        let map = SQLValue.list(replacements.flatMap { [.string($0.old), .string($0.new)] })
        return ["data": ModelTable(Self.savedColumns, rows: [[.string(column), map]])]
    }

    func transform(_ stage: inout Stage) throws {
        let vectors = try stage.column(column)
        let inputs = [vectors.field.metadata ?? ""] + replacements.flatMap { [$0.old, $0.new] }
        let metadata = DerivedMetadata.of(["VectorAttributeRewriter"] + inputs) {
            var group = AttributeGroup(metadata: vectors.field.metadata)
            group.attributes = group.attributes?.mapValues { $0.named($0.name.map(rewritten)) }
            return group.metadata
        }
        stage.table = try stage.table.adding([.init(column, vectors.value, metadata: metadata)])
    }

    private func rewritten(_ name: String) -> String {
        replacements.reduce(name) { $0.replacing($1.old, with: $1.new) }
    }
}
