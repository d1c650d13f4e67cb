internal import Glibc
internal import SQLLanguage
internal import SparkKernels
internal import SparkWire

/// A logistic regression. A binomial one has one row of coefficients.
struct LogisticRegressionModel: SummarizedModel {
    private static let savedColumns: KeyValuePairs<String, SQLType> = [
        "numClasses": .int, "numFeatures": .int, "interceptVector": .vector,
        "coefficientMatrix": .matrix, "isMultinomial": .boolean,
    ]
    private static let classesMax = 10_000

    private let linear: LinearScorer
    private let classCount: Int
    private(set) var training = Training()

    var scorer: any Scorer { linear }

    init(fitting stage: Stage, in session: any LearningSession) throws {
        let params = stage.params
        if let name = params.given.keys.sorted().first(where: { $0.contains("BoundsOn") }) {
            throw SparkError.unsupported(
                "bounds on the coefficients of LogisticRegression (\(name))",
                instead: "limit them with regParam")
        }
        let family = try params.choice("family", "auto", "binomial", "multinomial")
        let settings = try params.linearSettings
        let (count, fit) = try SharedFit.run(over: [stage], in: session, numbers: { $0 }) { sets in
            let count = try stage.classCount(of: sets[0], atMost: Self.classesMax)
            guard count <= 2 || family != "binomial" else {
                throw params.error(
                    "the family binomial requires two classes, not \(count); use multinomial")
            }
            let classes = count > 2 || family == "multinomial" ? count : nil
            return (count, try LinearFit.logistic(sets[0], classes: classes, settings))
        }
        classCount = count
        linear = fit.scorer
        training.history = fit.history
    }

    init(reading saved: SavedModel) throws {
        let row = try saved.row(Self.savedColumns)
        classCount = row[0].count ?? 0
        linear = LinearScorer(
            weights: try Matrix(row[3]), intercepts: try row[2].numbers(),
            isBinomial: row[4] == .integer(0))
        let rows = linear.isBinomial ? 1 : classCount
        guard classCount > 0, !linear.isBinomial || classCount <= 2, linear.weights.rows == rows,
            linear.intercepts.count == rows, linear.featureCount == row[1].count
        else { throw DataError("the coefficients do not fit numClasses and numFeatures") }
    }

    private var intercepts: Features { Features(linear.intercepts).compressed }

    func tables(_ params: Params) -> [String: ModelTable] {
        let row: [SQLValue] = [
            .count(classCount), .count(linear.featureCount), intercepts.sqlValue,
            linear.weights.sqlValue(compresses: true), .boolean(!linear.isBinomial),
        ]
        return ["data": ModelTable(Self.savedColumns, rows: [row])]
    }

    func classes(_ params: Params) throws -> Classes? {
        guard linear.isBinomial else { return Classes(count: classCount, link: .softmax) }
        let threshold = try params.real("threshold", from: 0, to: 1)
        return Classes(
            count: classCount, link: .sigmoid(factor: 1),
            decision: .above(log(threshold / (1 - threshold))))
    }

    func details(_ params: Params) -> [String] {
        ["numClasses=\(classCount)", "numFeatures=\(linear.featureCount)"]
    }

    func attribute(_ name: String, _ params: Params) throws -> Value? {
        switch name {
        case "coefficientMatrix": return .user(linear.weights.sqlValue(compresses: true), .matrix)
        case "interceptVector": return .vector(intercepts)
        case "coefficients", "intercept":
            guard linear.isBinomial else {
                throw params.error(
                    "a multinomial model has no \(name); use coefficientMatrix and interceptVector")
            }
            let all = Features(linear.weights.values)
            return name == "intercept"
                ? .real(linear.intercepts[0]) : .vector(linear.weights.isSparse ? all.sparse : all)
        default: return nil
        }
    }
}

/// A linear regression with the squared error.
struct LinearRegressionModel: SummarizedModel {
    private static let savedColumns: KeyValuePairs<String, SQLType> = [
        "intercept": .double, "coefficients": .vector, "scale": .double,
    ]
    private let linear: LinearScorer
    private let coefficients: Features
    /// Only a saved model with Huber loss has another one.
    private var scale = 1.0
    private(set) var training = Training()

    var scorer: any Scorer { linear }

    init(fitting stage: Stage, in session: any LearningSession) throws {
        let params = stage.params
        guard try params.choice("loss", "squaredError", "huber") != "huber" else {
            throw SparkError.unsupported(
                "LinearRegression with the loss huber",
                instead: "use squaredError, or a GBTRegressor with the lossType absolute")
        }
        let solver = try params.choice("solver", "auto", "normal", "l-bfgs")
        let settings = try params.linearSettings
        func isNormal(_ size: Int) -> Bool { solver != "l-bfgs" && size <= LinearFit.normalSizeMax }
        let fit = try SharedFit.run(over: [stage], in: session) {
            isNormal($0) ? $0 * $0 : $0
        } _: {
            try LinearFit.leastSquares($0[0], isNormal: isNormal($0[0].size), settings)
        }
        let all = Features(fit.scorer.weights.values)
        linear = fit.scorer
        let isDense = isNormal(all.size) && all.values.contains { $0 != 0 }
        coefficients = isDense ? all : all.compressed
        training.history = fit.history
        training.variances = fit.variances
    }

    init(reading saved: SavedModel) throws {
        let row = try saved.row(Self.savedColumns)
        coefficients = try Features(row[1])
        scale = row[2].real ?? 1
        let weights = Matrix(rows: 1, columns: coefficients.size, values: try coefficients.dense())
        linear = LinearScorer(weights: weights, intercepts: [row[0].real ?? 0])
    }

    func tables(_ params: Params) -> [String: ModelTable] {
        let row = [.real(linear.intercepts[0]), coefficients.sqlValue, .real(scale)]
        return ["data": ModelTable(Self.savedColumns, rows: [row])]
    }

    func classes(_ params: Params) -> Classes? { nil }
    func details(_ params: Params) -> [String] { ["numFeatures=\(coefficients.size)"] }

    func attribute(_ name: String, _ params: Params) -> Value? {
        name == "coefficients"
            ? .vector(coefficients)
            : ["intercept": linear.intercepts[0], "scale": scale][name].map(Value.real)
    }
}

/// Naive Bayes. Its classes are the positions of the sorted labels.
struct NaiveBayesModel: Predictor {
    private static let kinds: [BayesScorer.Kind] = [
        .multinomial, .bernoulli, .complement, .gaussian,
    ]

    private let bayes: BayesScorer
    private(set) var warning: String?

    var scorer: any Scorer { bayes }

    init(fitting stage: Stage, in session: any LearningSession) throws {
        let kind = try stage.params.choice("modelType", of: Self.kinds)
        let smoothing = try stage.params.real("smoothing", from: 0)
        let set = try stage.trainingSet(in: session)
        _ = try set.classCount(declared: nil, atMost: Int(Int32.max))
        bayes = try BayesScorer(fitting: set, kind, smoothing: smoothing)
        let labels = BayesScorer.labels(of: set)
        guard labels != labels.indices.map(Double.init) else { return }
        warning =
            "NaiveBayes: the labels are \(labels.prefix(10)), but as in Spark the predictions are "
            + "their positions 0 to \(labels.count - 1); convert the labels with a StringIndexer"
    }

    init(reading saved: SavedModel) throws {
        let row = try saved.row(["pi": .vector, "theta": .matrix, "sigma": .matrix])
        let kind = try saved.params.choice("modelType", of: Self.kinds)
        let priors = try row[0].numbers()
        let theta = try Matrix(row[1])
        let sigma = try Matrix(row[2])
        guard !priors.isEmpty, theta.rows == priors.count,
            kind != .gaussian || (sigma.rows, sigma.columns) == (theta.rows, theta.columns)
        else { throw DataError("pi, theta and sigma differ in size") }
        bayes = BayesScorer(kind, priors: priors, theta: theta, sigma: sigma)
    }

    private var parts: [SQLValue] {
        [Features(bayes.priors).compressed.sqlValue]
            + [bayes.theta, bayes.sigma].map { $0.sqlValue(compresses: true) }
    }

    func tables(_ params: Params) -> [String: ModelTable] {
        ["data": ModelTable(["pi": .vector, "theta": .matrix, "sigma": .matrix], rows: [parts])]
    }

    func classes(_ params: Params) -> Classes? {
        Classes(count: bayes.priors.count, link: .softmax)
    }

    func details(_ params: Params) -> [String] {
        [
            "modelType=\(bayes.kind)", "numClasses=\(bayes.priors.count)",
            "numFeatures=\(bayes.featureCount)",
        ]
    }

    func attribute(_ name: String, _ params: Params) -> Value? {
        ["pi", "theta", "sigma"].firstIndex(of: name).map {
            .user(parts[$0], $0 == 0 ? .vector : .matrix)
        }
    }
}

extension Params {
    fileprivate var linearSettings: LinearFit.Settings {
        get throws {
            var settings = LinearFit.Settings()
            let penalty = try real("regParam", from: 0)
            let share = try real("elasticNetParam", from: 0, to: 1)
            settings.l1 = penalty * share
            settings.l2 = penalty * (1 - share)
            settings.hasIntercept = try bool("fitIntercept")
            settings.standardizes = try bool("standardization")
            settings.iterations = try integer("maxIter", from: 0)
            settings.tolerance = try real("tol", from: 0)
            return settings
        }
    }
}
