internal import SQLLanguage
internal import SparkKernels
internal import SparkPlans

/// The centers of k-means.
struct KMeansModel: SummarizedModel {
    private let centers: Centers
    private(set) var training = Training()

    var scorer: any Scorer { centers }
    var clusterCount: Int { centers.points.count }

    private static func isCosine(_ params: Params) throws -> Bool {
        try params.choice("distanceMeasure", "euclidean", "cosine") == "cosine"
    }

    init(fitting stage: Stage, in session: any LearningSession) throws {
        let params = stage.params
        _ = try params.choice("initMode", "k-means||", "random")
        let count = try params.integer("k", from: 2)
        let iterations = try params.integer("maxIter", from: 0)
        let isCosine = try Self.isCosine(params)
        let tolerance = try params.real("tol", from: 0)
        let fit = try SharedFit.run(over: [stage], in: session, numbers: { $0 }) {
            try KMeansFit.best(
                $0[0], count: count, isCosine: isCosine, iterations: iterations,
                tolerance: tolerance, seed: params.seed)
        }
        centers = fit.centers
        training.cost = fit.cost
        training.iterations = fit.iterations
    }

    init(reading saved: SavedModel) throws {
        var rows = [(index: Int, center: [Double])]()
        var numbers = 0
        try saved.table("data").forEach([
            SQLField("clusterIdx", .int), SQLField("clusterCenter", .vector),
        ]) {
            rows.append(($0[0].count ?? -1, try $0[1].numbers()))
            numbers += rows[rows.count - 1].center.count
            guard numbers <= Features.denseSizeMax else {
                throw DataError("the centers have too many numbers")
            }
        }
        rows.sort { $0.index < $1.index }
        guard Set(rows.map(\.center.count)).count == 1, rows.map(\.index) == Array(rows.indices)
        else {
            throw DataError("a center is missing or has another size")
        }
        centers = Centers(rows.map(\.center), isCosine: try Self.isCosine(saved.params))
    }

    func tables(_ params: Params) -> [String: ModelTable] {
        let rows = centers.points.enumerated().lazy.map {
            [SQLValue.count($0), Features($1).sqlValue]
        }
        return ["data": ModelTable(["clusterIdx": .int, "clusterCenter": .vector], rows: rows)]
    }

    func classes(_ params: Params) -> Classes? { nil }

    func transform(_ stage: inout Stage) throws {
        let cluster = centers.kernel(of: try stage.input("featuresCol", .vector), type: .int)
        let metadata = Attribute.nominal(count: clusterCount).metadata
        try stage.add([
            .init(
                try stage.params.text("predictionCol"), cluster, Nullability(false),
                metadata: metadata)
        ])
    }

    func details(_ params: Params) -> [String] {
        ["k=\(clusterCount)"] + params.describing("distanceMeasure") + [
            "numFeatures=\(centers.featureCount)"
        ]
    }

    func attribute(_ name: String, _ params: Params) -> Value? {
        name == "clusterCenterMatrix"
            ? .user(Matrix(centers.points).sqlValue(compresses: false), .matrix) : nil
    }
}
