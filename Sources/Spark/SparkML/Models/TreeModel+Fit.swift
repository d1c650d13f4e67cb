internal import Glibc
internal import SQLLanguage
internal import SparkKernels
internal import SparkPlans

// Reads the parameters of the six estimators.
extension TreeModel {
    /// Spark's limit without metadata, which also catches a regression's label.
    private static let classesMax = 100

    init(fitting stage: Stage, in session: any LearningSession) throws {
        let params = stage.params
        let family = Family(stage.params.kind)
        var settings = try Self.settings(stage, family)
        guard family.method != .boosting else {
            let ensemble = try Self.boost(
                stage, settings, isClassifier: family.isClassifier, in: session)
            self.init(family: family, ensemble: ensemble, classCount: family.isClassifier ? 2 : nil)
            return
        }
        let count = family.method == .forest ? try params.integer("numTrees", from: 1) : 1
        let isForest = family.method == .forest
        if isForest { settings.samplesWithReplacement = try params.bool("bootstrap") }
        func complete(for size: Int) throws -> TreeSettings {
            guard isForest else { return settings }
            var own = settings
            let automatic = count == 1 ? "all" : family.isClassifier ? "sqrt" : "onethird"
            own.featuresPerNode = try Self.featuresPerNode(params, size: size, automatic: automatic)
            return own
        }
        let (ensemble, classCount) = try SharedFit.run(over: [stage], in: session) {
            try complete(for: $0).numbersPerLevel(features: $0)
        } _: { sets in
            var own = try complete(for: sets[0].size)
            if family.isClassifier {
                own.classCount = try stage.classCount(of: sets[0], atMost: Self.classesMax)
            }
            return (
                try Ensemble(growing: count, on: sets[0], own, rule: family.rule), own.classCount
            )
        }
        self.init(family: family, ensemble: ensemble, classCount: classCount)
    }

    private static func settings(_ stage: Stage, _ family: Family) throws -> TreeSettings {
        let params = stage.params
        var settings = TreeSettings()
        settings.impurity = try params.choice(
            "impurity", of: family.hasClassLeaves ? [.gini, .entropy] : [.variance])
        settings.maxDepth = try params.integer("maxDepth", from: 0, to: Tree.depthMax)
        settings.maxBins = try params.integer("maxBins", from: 2)
        settings.leastRows = try params.integer("minInstancesPerNode", from: 1)
        settings.leastWeightFraction = try params.real("minWeightFractionPerNode", from: 0, to: 0.5)
        settings.leastGain = try params.real("minInfoGain", from: 0)
        settings.prunes = params["pruneTree"]?.bool ?? true
        settings.seed = params.seed
        if family.method != .single {
            settings.samplingRate = try params.real(
                "subsamplingRate", from: 0, to: 1, isAbove: true)
        }
        for (index, attribute) in AttributeGroup(metadata: try stage.metadata("featuresCol"))
            .attributes ?? [:]
        where attribute.kind != .numeric {
            guard let count = attribute.categoryCount else {
                throw params.error(
                    "feature \(index) is nominal without a number of values; use a StringIndexer")
            }
            settings.categories[index] = count
        }
        return settings
    }

    private static func featuresPerNode(_ params: Params, size: Int, automatic: String) throws
        -> Int
    {
        let rule = "auto, all, onethird, sqrt, log2, a count or a fraction"
        return try params.value("featureSubsetStrategy", rule) { value in
            guard let given = value.text?.lowercased() else { return nil }
            let text = given == "auto" ? automatic : given
            let all = Double(size)
            if let count = Int(text) { return count > 0 ? count : nil }
            let named = [
                "all": all, "onethird": all / 3, "sqrt": all.squareRoot(),
                "log2": max(log2(all), 1),
            ]
            let count = named[text] ?? Double(text).flatMap { $0 > 0 && $0 <= 1 ? $0 * all : nil }
            return count.map { Int($0.rounded(.up)) }
        }
    }

    private static func loss(_ params: Params, isClassifier: Bool) throws -> BoostingLoss {
        try params.choice("lossType", of: isClassifier ? [.logistic] : [.squared, .absolute])
    }

    private static func boost(
        _ stage: Stage, _ settings: TreeSettings, isClassifier: Bool,
        in session: any LearningSession
    ) throws -> Ensemble {
        let params = stage.params
        let count = try params.integer("maxIter", from: 0)
        let loss = try loss(params, isClassifier: isClassifier)
        let step = try params.real("stepSize", from: 0, to: 1, isAbove: true)
        var parts = [stage]
        if let name = try params.optionalColumn("validationIndicatorCol") {
            let column = try stage.column(name)
            guard column.field.type == .boolean else { throw stage.mismatch(column, "a boolean") }
            let others = try stage.table.bind(.call("not", [try stage.table.syntax(of: column)]))
            parts = try [others, column.value].map {
                Stage(params, over: try stage.table.keeping(where: $0))
            }
        }
        func complete(for size: Int) throws -> TreeSettings {
            var own = settings
            own.featuresPerNode = try featuresPerNode(params, size: size, automatic: "all")
            return own
        }
        return try SharedFit.run(over: parts, in: session) {
            try complete(for: $0).numbersPerLevel(features: $0)
        } _: { sets in
            if isClassifier { for set in sets { _ = try set.classCount(declared: 2, atMost: 2) } }
            return try Ensemble(
                boosting: count, on: sets[0], try complete(for: sets[0].size), loss: loss,
                step: step,
                validation: try sets.dropFirst().first.map {
                    ($0, try params.real("validationTol", from: 0))
                })
        }
    }

    /// `evaluateEachIteration`.
    func losses(on stage: Stage, loss given: Value?, in session: any LearningSession) throws
        -> [Double]
    {
        var params = stage.params
        params.given["lossType"] = given ?? params["lossType"]
        let loss = try Self.loss(params, isClassifier: family.isClassifier)
        return try ensemble.losses(on: try stage.trainingSet(in: session), loss)
    }
}
