internal import MillraceBase
internal import SQLLanguage
internal import SparkPlans

/// A formula, and the pipeline that computes its features.
struct RFormulaModel: Model {
    private let formula: Formula
    private let steps: [FormulaStep]

    init(fitting stage: Stage, in session: any LearningSession) throws {
        let usable = stage.table.dataFrame.schema.filter {
            $0.type.isNumeric || [SQLType.string, .boolean, .vector].contains($0.type)
        }
        formula = try Formula(try stage.params.text("formula"), columns: usable.map(\.name))
        steps = try FormulaFit(formula, stage, in: session).steps
    }

    /// Adds no label if its source is missing, as in a stream, or if `labelCol` exists.
    func transform(_ stage: inout Stage) throws {
        let name = try stage.params.text("labelCol")
        if stage.table.has(name) { _ = try stage.input("labelCol", .number) }

        for step in steps {
            stage.table = try Stage(step.params, over: stage.table).transformed(by: step.model)
        }

        guard !formula.label.isEmpty, !stage.table.names.contains(name),
            let source = try stage.table.column(formula.label)
        else { return }
        guard source.field.type.isNumeric || source.field.type == .boolean else {
            throw stage.mismatch(source, "a number or a boolean; cast it")
        }

        let label = PlanTable.Column(
            name, try stage.table.value(of: source, as: .double),
            Nullability(source.field.nullability.isNullable))
        stage.table = try stage.table.adding([label])
    }

    func details(_ params: Params) -> [String] { ["resolvedFormula=\(formula.description)"] }

    func attribute(_ name: String, _ params: Params) -> Value? {
        name == "resolvedFormulaString" ? .text(formula.description) : nil
    }

    // MARK: Saved form

    private static let pipelineMetadata = "pipelineModel/metadata"

    /// The directory of each step.
    private static func directories(uids: [String]) -> [String] {
        uids.enumerated().map { "pipelineModel/stages/\($0.padded("\(uids.count)".count))_\($1)" }
    }

    init(reading saved: SavedModel) throws {
        formula = try Formula(reading: saved)

        let pipeline = Value(json: try saved.table(Self.pipelineMetadata).line)
        guard let uids = pipeline?["paramMap"]?["stageUids"]?.elements(\.text), !uids.isEmpty,
            !uids.contains(where: { $0.contains("/") })
        else { throw DataError("it has no valid stageUids") }

        steps = try zip(uids, Self.directories(uids: uids)).map { uid, directory in
            let metadata = try saved.table("\(directory)/metadata").line
            let step = try SavedModel(metadata: metadata, expected: nil) {
                try saved.table("\(directory)/\($0)")
            }
            guard step.params.uid == uid else { throw DataError("its uid is not \(uid)") }
            return FormulaStep(params: step.params, model: try step.model())
        }
    }

    func tables(_ params: Params) -> [String: ModelTable] {
        let uids = steps.map(\.params.uid)
        let pipeline: [String: Value] = [
            "class": .text("org.apache.spark.ml.PipelineModel"),
            "paramMap": .object(["stageUids": .texts(uids)]), "defaultParamMap": .object([:]),
        ]
        var tables = ["data": formula.table]
        tables[Self.pipelineMetadata] = ModelTable(
            line: SavedModel.metadata(params, members: pipeline))

        for (step, directory) in zip(steps, Self.directories(uids: uids)) {
            tables["\(directory)/metadata"] = ModelTable(line: SavedModel.metadata(step.params))
            for (name, table) in step.model?.tables(step.params) ?? [:] {
                tables["\(directory)/\(name)"] = table
            }
        }
        return tables
    }
}
