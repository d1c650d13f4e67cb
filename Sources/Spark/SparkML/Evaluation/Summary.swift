internal import SQLLanguage
internal import SparkKernels
internal import SparkPlans
internal import SparkRuntime
internal import SparkWire
internal import Synchronization

/// What only a fit knows.
struct Training: Sendable {
    /// The objective at the start and after each iteration.
    var history = [0.0]
    /// As in `LinearFit`.
    var variances: [Double]?
    /// The results of k-means.
    var cost = 0.0
    var iterations = 0
}

/// A model that has `summary` after its fit, and `evaluate`.
protocol SummarizedModel: Predictor {
    var training: Training { get }
}

/// The metrics of a model's predictions. Each kind is computed at its first use, as in Spark.
final class Summary: Sendable {
    private struct Metrics {
        var classes: ClassMetrics?
        var binary: BinaryMetrics?
        var regression: RegressionMetrics?
    }

    private let model: any SummarizedModel
    private let params: Params
    private let source: DataFrame
    private let predictions: Mutex<DataFrame>
    private let inputs: any Sendable
    private let isTraining: Bool
    private let known = Mutex(Metrics())

    /// - Parameter stage: The input, before the model's columns are added.
    init(
        _ model: any SummarizedModel, over stage: Stage, isTraining: Bool,
        in session: any LearningSession
    ) throws {
        let scored = try stage.transformed(by: model).dataFrame

        self.model = model
        self.isTraining = isTraining
        params = stage.params
        source = stage.table.dataFrame
        inputs = session.keepInputs(of: scored)
        predictions = Mutex(scored)
    }

    /// As in Spark, the metrics that were already computed keep their values.
    func applyThresholds(of current: Params, in session: any LearningSession) throws {
        var given = params.given
        for name in ["threshold", "thresholds"] { given[name] = current.given[name] }

        let changed = Params(params.kind, uid: params.uid, given: given)
        let frame = try Stage(changed, over: try session.table(of: source)).transformed(by: model)
            .dataFrame
        predictions.withLock { $0 = frame }
    }

    private func stage(in session: any LearningSession) throws -> Stage {
        let frame: DataFrame = predictions.withLock { $0 }
        return Stage(params, over: try session.table(of: frame))
    }

    private func metrics<Result: Sendable>(
        _ path: any WritableKeyPath<Metrics, Result?> & Sendable, of parameter: String,
        _ kind: Stage.Input,
        in session: any LearningSession, _ compute: (InputRows) throws -> Result
    ) throws -> Result {
        if let result = known.withLock({ $0[keyPath: path] }) { return result }
        let stage = try stage(in: session)
        let result = try compute(try stage.labeled(try stage.input(parameter, kind), in: session))
        known.withLock { $0[keyPath: path] = result }
        return result
    }

    private func binary(in session: any LearningSession) throws -> BinaryMetrics {
        try metrics(\.binary, of: "probabilityCol", .vector, in: session) {
            try BinaryMetrics($0, bins: 1000)
        }
    }

    private func unknown(_ name: String) -> SparkError {
        .unsupported("\(name) in the summary of \(params.kind.name)", instead: "use an evaluator")
    }

    func attribute(_ call: AttributeCall, in session: any LearningSession) throws -> Value {
        let training = model.training
        switch call.name {
        case "predictionCol", "labelCol", "featuresCol", "probabilityCol", "weightCol":
            return params[call.name] ?? .text(call.name)
        case "scoreCol": return params["probabilityCol"] ?? .null
        case "objectiveHistory": return .reals(training.history)
        case "totalIterations": return .integer(training.history.count - 1)
        case "k": return params["k"] ?? .null
        case "numIter": return .integer(training.iterations)
        case "trainingCost": return .real(training.cost)
        case "clusterSizes": return .integers(try clusterSizes(in: session))
        case "areaUnderROC": return .real(BinaryMetrics.area(under: try binary(in: session).roc))
        default: break
        }
        let value =
            if try model.classes(params) == nil {
                try regression(
                    call.name,
                    try metrics(
                        \.regression, of: "predictionCol", .number, in: session,
                        RegressionMetrics.init))
            } else {
                try metrics(\.classes, of: "predictionCol", .number, in: session, ClassMetrics.init)
                    .value(named: call.name, beta: call.arguments.first?.real ?? 1)
            }
        guard let value else { throw unknown(call.name) }
        return value
    }

    private func clusterSizes(in session: any LearningSession) throws -> [Int] {
        let stage = try stage(in: session)
        let clusters = try stage.table.selecting([
            .init("cluster", try stage.column(try params.text("predictionCol")).value)
        ])
        let counts = try session.rows(
            of: try clusters.query("SELECT cluster, count(*) FROM __THIS__ GROUP BY 1").dataFrame)
        let sizes = Dictionary(counts.map { ($0[0].count, $0[1].count ?? 0) }, uniquingKeysWith: +)
        return (0..<(try params.integer("k", from: 2))).map { sizes[$0] ?? 0 }
    }

    private func regression(_ name: String, _ metrics: RegressionMetrics) throws -> Value? {
        let hasIntercept = params["fitIntercept"]?.bool == true
        let rows = metrics.count - (hasIntercept ? 1 : 0)
        let freedom = rows - model.scorer.featureCount
        let r2 = metrics.r2(throughOrigin: !hasIntercept)
        switch name {
        case "explainedVariance": return .real(metrics.explainedVariance)
        case "meanAbsoluteError": return .real(metrics.meanAbsoluteError)
        case "meanSquaredError": return .real(metrics.meanSquaredError)
        case "rootMeanSquaredError": return .real(metrics.meanSquaredError.squareRoot())
        case "r2": return .real(r2)
        case "r2adj": return .real(1 - (1 - r2) * Double(rows) / Double(freedom))
        case "numInstances": return .integer(metrics.count)
        case "degreesOfFreedom": return .integer(freedom)
        case "devianceResiduals": return .reals(metrics.deviances)
        case "coefficientStandardErrors", "tValues", "pValues":
            guard isTraining, let variances = model.training.variances,
                let linear = model.scorer as? LinearScorer
            else {
                throw SparkError(
                    .unsupported,
                    "\(name) is available only in the summary of a fit with the solver normal, "
                        + "without an L1 penalty and without constant or dependent features")
            }
            let errors = variances.map {
                ($0 * metrics.squaredErrors / Double(freedom)).squareRoot()
            }
            let ratios = zip(linear.weights.values + linear.intercepts, errors).map { $0 / $1 }
            guard name == "pValues" else { return .reals(name == "tValues" ? ratios : errors) }
            return .reals(ratios.map { RegressionMetrics.pValue(t: $0, freedom: Double(freedom)) })
        default: return nil
        }
    }

    /// An attribute that is a DataFrame.
    func table(_ name: String, in session: any LearningSession) throws -> ([SparkField], StoredRows)
    {
        let stage = try stage(in: session)
        var table = stage.table
        switch name {
        case "predictions": break
        case "cluster":
            table = try table.selecting([try stage.column(try params.text("predictionCol"))])
        case "residuals":
            let both = try ["labelCol", "predictionCol"].map {
                PlanTable.Column($0, try stage.input($0, .number).value)
            }
            table = try table.selecting(both).query(
                "SELECT labelCol - predictionCol AS residuals FROM __THIS__")
        default:
            let (names, points) = try curve(name, try binary(in: session))
            let table = ModelTable(
                names.map { SparkField($0, .double, Nullability(false)) },
                rows: points.map { [.real($0), .real($1)] })
            return (table.fields, try table.stored())
        }
        return (table.dataFrame.schema, try session.rows(of: table.dataFrame))
    }

    private func curve(_ name: String, _ metrics: BinaryMetrics) throws -> (
        [String], [(Double, Double)]
    ) {
        let points = metrics.points
        switch name {
        case "roc": return (["FPR", "TPR"], metrics.roc)
        case "pr": return (["recall", "precision"], metrics.precisionByRecall)
        case "precisionByThreshold":
            return (["threshold", "precision"], points.map { ($0.threshold, $0.precision) })
        case "recallByThreshold":
            return (["threshold", "recall"], points.map { ($0.threshold, $0.recall) })
        case "fMeasureByThreshold":
            let measures = points.map {
                $0.recall == 0 ? 0 : 2 * $0.precision * $0.recall / ($0.precision + $0.recall)
            }
            return (["threshold", "F-Measure"], Array(zip(points.map(\.threshold), measures)))
        default: throw unknown(name)
        }
    }
}
