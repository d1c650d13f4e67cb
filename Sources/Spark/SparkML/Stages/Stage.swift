internal import SQLLanguage
internal import SparkKernels
internal import SparkPlans
internal import SparkRuntime
internal import SparkWire

/// A stage with the DataFrame that it transforms, fits or evaluates.
struct Stage {
    /// The kinds of columns that stages read.
    enum Input: String {
        case number = "a numeric column"
        case vector = "a column of vectors; create one with a VectorAssembler"
        case text = "a string column"
        case terms = "an array of strings; create one with a Tokenizer"
    }

    let params: Params
    var table: PlanTable

    init(_ params: Params, over table: PlanTable) {
        self.params = params
        self.table = table
    }

    var invalid: KernelInput.Invalid {
        get throws { try params.choice("handleInvalid", of: [.error, .skip, .keep]) }
    }

    /// Applies a fitted model, or without one the transformer that the parameters describe.
    func transformed(by model: (any Model)?) throws -> PlanTable {
        var stage = self
        if let model {
            try model.transform(&stage)
        } else if case .transformer(let apply) = params.kind.role {
            try apply(&stage)
        } else {
            throw params.error("it is not a transformer")
        }
        return stage.table
    }

    // MARK: Inputs

    func column(_ name: String) throws -> PlanTable.Column {
        guard let column = try table.column(name) else {
            throw params.error(
                "the column \(name.quotedName) does not exist; the DataFrame has "
                    + table.names.prefix(100).joined(separator: ", "))
        }
        return column
    }

    func mismatch(_ column: PlanTable.Column, _ wanted: String) -> SparkError {
        let type = column.field.type
        return params.error(
            "the column \(column.field.name.quotedName) has the type "
                + "\(UserType(type)?.rawValue ?? type.sparkName), but must be \(wanted)")
    }

    func input(_ name: String, value: BoundExpression) -> KernelInput {
        KernelInput(stage: params.kind.name, column: name, value: value)
    }

    /// A number becomes a DOUBLE, and an array of numbers a vector.
    func input(_ column: PlanTable.Column, _ kind: Input) throws -> KernelInput {
        let name = column.field.name
        let type = column.field.type
        switch (kind, type) {
        case (.number, _) where type.isNumeric:
            return input(name, value: try table.value(of: column, as: .double))
        case (.vector, .array(let element)) where element.isNumeric:
            return input(
                name,
                value: try table.bind(.call("array_to_vector", [try table.syntax(of: column)])))
        case (.vector, .vector), (.text, .string), (.terms, .array(.string)):
            return input(name, value: column.value)
        case (.number, .string): throw mismatch(column, "numeric; cast it, or use a StringIndexer")
        default: throw mismatch(column, kind.rawValue)
        }
    }

    /// The column that a parameter names.
    func input(_ parameter: String, _ kind: Input) throws -> KernelInput {
        try input(try column(try params.text(parameter)), kind)
    }

    /// The `ml_attr` of the column that a parameter names.
    func metadata(_ parameter: String) throws -> String? {
        try column(try params.text(parameter)).field.metadata
    }

    func constant(_ value: Double) -> KernelInput {
        input("", value: .literal(.real(value), .double))
    }

    /// The column `weightCol`, or else 1.
    var weight: KernelInput {
        get throws {
            try params.optionalColumn("weightCol") == nil
                ? constant(1) : try input("weightCol", .number)
        }
    }

    /// Computes the inputs of a fit or an evaluation.
    func rows(_ inputs: [KernelInput], in session: any LearningSession) throws -> InputRows {
        InputRows(
            try storedRows(inputs, in: session), inputs: inputs, limits: session.trainingLimits)
    }

    func storedRows(_ inputs: [KernelInput], in session: any LearningSession) throws -> StoredRows {
        guard !table.isStreaming else {
            throw SparkError(
                .analysis,
                "\(params.kind.name) cannot fit or evaluate a streaming DataFrame; use a static "
                    + "one, or call it in foreachBatch")
        }
        let selected = try table.selecting(
            inputs.enumerated().map { PlanTable.Column("c\($0)", $1.value) })
        return try session.rows(of: selected.dataFrame)
    }

    /// The vectors, labels and weights.
    func trainingInputs() throws -> [KernelInput] {
        let label = params["labelCol"] == nil ? constant(0) : try input("labelCol", .number)
        return [try input("featuresCol", .vector), label, try weight]
    }

    func trainingSet(in session: any LearningSession) throws -> TrainingSet {
        try TrainingSet(try rows(try trainingInputs(), in: session))
    }

    /// The number of classes in the label's metadata, or else in its values.
    func classCount(of set: TrainingSet, atMost limit: Int) throws -> Int {
        try set.classCount(
            declared: Attribute(metadata: try metadata("labelCol")).categoryCount, atMost: limit)
    }

    // MARK: Outputs

    /// - Parameter skipsNull: Whether to remove the rows for which a new column is NULL.
    mutating func add(_ columns: [PlanTable.Column], skipsNull: Bool = false) throws {
        if let name = columns.map(\.field.name).first(where: table.has) {
            throw params.error(
                "the output column \(name.quotedName) already exists; drop it, or set another name")
        }
        table = try table.adding(columns)
        if skipsNull { try keepRows(withValuesIn: columns.map(\.field.name)) }
    }

    mutating func keepRows(withValuesIn names: [String]) throws {
        table = try table.keeping(
            where: .all(try names.map { try table.bind(.call("isnotnull", [.name($0)])) }))
    }

    /// Adds the column `outputCol`.
    mutating func add(_ value: BoundExpression, metadata: String? = nil, skipsNull: Bool = false)
        throws
    {
        try add(
            [PlanTable.Column(try params.text("outputCol"), value, metadata: metadata)],
            skipsNull: skipsNull)
    }

    /// Adds the column `outputCol`, whose vectors have a known size.
    mutating func add(_ value: BoundExpression, size: Int?) throws {
        try add(value, metadata: AttributeGroup(size: size).metadata)
    }
}

extension ExpressionSyntax {
    /// A column whose name may have dots.
    static func name(_ text: String) -> Self {
        Self(.name([Identifier(text)]), at: SourcePosition(line: 1, column: 1))
    }
}
