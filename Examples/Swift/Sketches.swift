import Millrace
import MillraceML

/// Approximate aggregations.
/// The body of each static function can be the body of a job's `build` method.
enum SketchExamples {
    struct Request: Codable {
        var site: String
        var user: String
        var path: String
        var seconds: Double
        var time: Timestamp
    }

    static func operators(_ job: Job) {
        let sites = job.topic("requests", as: .json(Request.self)).eventTime(\.time).keyBy(\.site)
        sites.countApproxDistinctByKey(relativeSD: 0.01, of: \.user).to(.topic("users", as: .json))
        let minutes = sites.window(.tumbling(.minutes(1)))
        minutes.approxQuantilesByKey([0.5, 0.99], of: \.seconds).to(.topic("latencies", as: .json))
        minutes.heavyHittersByKey(10, capacity: 1000, of: \.path).to(.topic("top-paths", as: .json))
    }

    static func sketchAsState(_ job: Job) throws {
        job.topic("requests", as: .json(Request.self)).eventTime(\.time).keyBy(\.site)
            .window(.tumbling(.days(1)))
            .aggregateByKey(
                try HyperLogLog(relativeSD: 0.02), add: { $0.add($1.user) }, merge: { $0.merge($1) }
            )
            .to(.topic("daily-user-sketches", as: .json))
    }
}
