import Millrace
import MillraceML

/// Training, prediction and features.
/// The body of each static function can be the body of a job's `build` method.
enum LearningExamples {
    struct Reading: Codable {
        var id: Int
        var time: Timestamp
        var features: Vector
    }

    struct Measurement: Codable {
        var sensor: String
        var time: Timestamp
        var features: Vector
    }
    struct Message: Codable {
        var time: Timestamp
        var text: String
        var isSpam: Bool
    }

    struct Clusters: StreamJob {
        func build(_ job: Job) {
            let model = job.topic("points", as: .json(Vector.self))
                .train(StreamingKMeans(k: 100, dimensions: 64, decay: 0.9), every: .seconds(1))
            model.versions.to(.topic("models", as: .json))
        }
    }

    static func learners(_ job: Job) {
        let given = StreamingKMeans(centers: [[0, 0], [5, 5]], decay: 0.9)
        let drawn = StreamingKMeans(k: 10, dimensions: 2, halfLife: 10_000, unit: .points, seed: 1)
        let prices = StreamingLinearRegression(dimensions: 8, fitsIntercept: true)
        let spam = StreamingLogisticRegression(dimensions: 1000, stepSize: 0.5, l2: 0.01)
        print(given, drawn, prices, spam)
    }

    static func prediction(_ job: Job) {
        let model = job.topic("points", as: .json(Vector.self))
            .train(StreamingKMeans(k: 10, dimensions: 4), every: .minutes(1))
        model.versions.to(.topic("models", as: .json))

        job.topic("readings", as: .json(Reading.self)).eventTime(
            \.time, outOfOrderness: .seconds(5)
        )
        .predict(with: model, features: \.features, asOf: .eventTime)
        .to(.topic("clusters", as: .json))
    }

    static func scores(_ job: Job) {
        let examples = job.topic("examples", as: .json(LabeledPoint.self))
        let model = examples.train(StreamingLogisticRegression(dimensions: 30), every: .minutes(1))
        let scores = examples.accuracy(of: model)
        scores.to(.topic("accuracy", as: .json))
        scores.map(\.value).to(.dashboard("Training", .series("accuracy")))
    }

    static func modelOfAnotherJob(_ job: Job) {
        let model = job.modelTopic("models", of: KMeansModel.self)
        job.topic("readings", as: .json(Reading.self))
            .predict(with: model, features: \.features)
            .to(.topic("clusters", as: .json))
    }

    static func modelInAnotherFormat(_ job: Job) {
        struct Weights: Codable {
            var version: Int64
            var weights: [Double]
        }
        let model = job.modelTopic("models", as: .json(Weights.self)) {
            ModelVersion(version: $0.version, model: LogisticModel(weights: $0.weights))
        }
        job.topic("readings", as: .json(Reading.self)).predict(with: model, features: \.features)
            .to(.topic("classes", as: .json))
    }

    static func binaryVectors(_ job: Job) {
        job.topic("measurements", as: .json(Measurement.self))
            .map { $0.features }
            .to(.topic("vectors", as: .vector))
    }

    static func fixedScaler(_ job: Job) throws {
        let scaler = try StandardScaler(fitting: [[20, 990], [25, 1010], [18, 1030]])
        job.topic("measurements", as: .json(Measurement.self))
            .map { try scaler.transform($0.features) }
            .to(.topic("scaled", as: .json))
    }

    static func streamingScaler(_ job: Job) {
        let measurements = job.topic("measurements", as: .json(Measurement.self)).eventTime {
            $0.time
        }
        let scaler = measurements.train(
            StreamingStandardScaler(dimensions: 2), every: .minutes(1), example: { $0.features })
        measurements.predict(with: scaler, features: { $0.features }, asOf: .eventTime)
            .map { $0.value }
            .to(.topic("scaled", as: .json))
    }

    static func statisticsByKey(_ job: Job) {
        job.topic("measurements", as: .json(Measurement.self))
            .keyBy { $0.sensor }
            .aggregateByKey(
                FeatureStatistics(dimensions: 2), add: { $0.add($1.features) },
                merge: { $0.merge($1) }
            )
            .to(.topic("statistics", as: .json))
    }

    static func featureHashing(_ job: Job) throws {
        let hasher = try FeatureHasher(dimensions: 1 << 16)
        job.topic("messages", as: .json(Message.self))
            .eventTime { $0.time }
            .map { message in
                let words = message.text.lowercased().split(separator: " ")
                return LabeledPoint(
                    label: message.isSpam ? 1 : 0, features: hasher.transform(tokens: words))
            }
            .train(StreamingLogisticRegression(dimensions: hasher.dimensions), every: .minutes(1))
            .versions.to(.topic("models", as: .json))
    }

    struct Mean: PredictiveModel {
        var dimensions: Int
        var sum = 0.0
        var count = 0.0

        func predict(_ features: Vector) -> Double { sum / max(count, 1) }
    }

    struct MeanLearner: Learner {
        typealias Example = LabeledPoint
        let initialModel = Mean(dimensions: 2)

        func partial(_ model: Mean, _ rows: RowBatch, step: TrainingStep) -> SIMD2<Double> {
            [rows.labels.reduce(0, +), Double(rows.count)]
        }

        func merge(_ total: inout SIMD2<Double>, _ next: SIMD2<Double>) { total += next }

        func update(_ model: inout Mean, with total: SIMD2<Double>, step: TrainingStep)
            -> StepOutcome
        {
            model.sum += total.x
            model.count += total.y
            return .done
        }
    }
}
