internal import SQLLanguage
internal import SparkKernels
internal import SparkPlans

/// Creates and fits the pipeline of an `RFormulaModel`. Each step gets the output of those before.
struct FormulaFit {
    private(set) var steps: [FormulaStep] = []

    private var stage: Stage
    private let session: any LearningSession
    private let invalid: Value
    /// The intermediate columns, with what replaces each in the names of the features.
    private var intermediates: [(name: String, prefix: String)] = []
    /// For each string column, the column of its indices.
    private var indexed: [String: String] = [:]

    init(_ formula: Formula, _ stage: Stage, in session: any LearningSession) throws {
        self.stage = stage
        self.session = session
        invalid = .text(try stage.invalid.rawValue)

        for name in Set(formula.terms.joined()).sorted() { try prepare(name) }
        let encoded = try encode(formula)
        try assemble(encoded)
        try indexLabel(formula.label)
    }

    /// Indexes a column of strings, or declares the size of a column of vectors.
    private mutating func prepare(_ name: String) throws {
        let column = try stage.column(name)
        if column.field.type == .string {
            let output = intermediate("stridx", prefix: "\(name)_")
            let order = try stage.params.choice(
                "stringIndexerOrderType", "frequencyDesc", "frequencyAsc", "alphabetDesc",
                "alphabetAsc")
            indexed[name] = output
            try add(
                "StringIndexer",
                [
                    "inputCol": .text(name), "outputCol": .text(output),
                    "stringOrderType": .text(order), "handleInvalid": invalid,
                ])
        } else if column.field.type == .vector,
            let size = try AttributeGroup(metadata: column.field.metadata).size
                ?? stage.firstSize(of: stage.input(column, .vector), stage.invalid)
        {
            try add(
                "VectorSizeHint",
                [
                    "inputCol": .text(name), "size": .integer(size),
                    "handleInvalid": .text("optimistic"),
                ])
        }
    }

    /// - Returns: The column with the features of each term.
    private mutating func encode(_ formula: Formula) throws -> [String] {
        var outputs: [String] = []
        var categories: [(input: String, output: String)] = []
        for term in formula.terms {
            var output = term[0]
            if term.count > 1 {
                let inputs = term.map { indexed[$0] ?? $0 }
                output = intermediate("interaction", prefix: "")
                try add("Interaction", ["inputCols": .texts(inputs), "outputCol": .text(output)])
            } else if let indices = indexed[term[0]] {
                output = intermediate("onehot", prefix: "\(term[0])_")
                categories.append((indices, output))
            }
            outputs.append(output)
        }

        // Without an intercept, the first column of strings keeps all its categories.
        let complete = formula.hasIntercept ? 0 : 1
        try addEncoder(categories.prefix(complete), dropsLast: false)
        try addEncoder(categories.dropFirst(complete), dropsLast: true)
        return outputs
    }

    private mutating func addEncoder(
        _ columns: ArraySlice<(input: String, output: String)>, dropsLast: Bool
    ) throws {
        guard !columns.isEmpty else { return }
        try add(
            "OneHotEncoder",
            [
                "inputCols": .texts(columns.map(\.input)),
                "outputCols": .texts(columns.map(\.output)), "dropLast": .bool(dropsLast),
            ])
    }

    private mutating func assemble(_ inputs: [String]) throws {
        let output = try stage.params.text("featuresCol")
        try add(
            "VectorAssembler",
            ["inputCols": .texts(inputs), "outputCol": .text(output), "handleInvalid": invalid])

        let rewriter = VectorAttributeRewriter(
            column: output, replacements: intermediates.map { ("\($0.name)_", $0.prefix) })
        try add("VectorAttributeRewriter", model: rewriter)
        try add("ColumnPruner", model: ColumnPruner(names: intermediates.map(\.name)))
    }

    private mutating func indexLabel(_ label: String) throws {
        let isText =
            try stage.table.names.contains(label) && stage.column(label).field.type == .string
        guard try isText || stage.params.bool("forceIndexLabel") else { return }

        let output = try stage.params.text("labelCol")
        try add(
            "StringIndexer",
            ["inputCol": .text(label), "outputCol": .text(output), "handleInvalid": invalid])
    }

    /// The name is not random, so that each fit gives a stream the same plan.
    private mutating func intermediate(_ kind: String, prefix: String) -> String {
        let name = "\(kind)_rformula\(intermediates.count)"
        intermediates.append((name, prefix))
        return name
    }

    private mutating func add(
        _ name: String, _ given: [String: Value] = [:], model: (any Model)? = nil
    ) throws {
        let uid = "\(name)_\(FittedModel.randomName().suffix(12))"
        let params = Params(
            try .named("org.apache.spark.ml.feature.\(name)"), uid: uid, given: given)
        var step = FormulaStep(params: params, model: model)
        if case .estimator(let type, let modelName) = params.kind.role {
            step = FormulaStep(
                params: Params(try .named(modelName), uid: uid, given: given),
                model: try type.init(fitting: Stage(params, over: stage.table), in: session))
        }

        stage.table = try Stage(step.params, over: stage.table).transformed(by: step.model)
        steps.append(step)
    }
}
