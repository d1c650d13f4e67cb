import Millrace

/// Dashboard panels.
/// The body of each static function can be the body of a job's `build` method.
enum DashboardExamples {
    struct Purchase: Codable {
        var shop: String
        var cents: Int
        var time: Timestamp
    }

    static func panels(_ job: Job) {
        let sales = job.topic("sales", as: .json(Purchase.self)).eventTime(\.time).keyBy(\.shop)
        let revenue = sales.aggregateByKey(0, add: { $0 += $1.cents }, merge: { $0 += $1 })
        revenue.to(.dashboard("Sales", .number("revenue", title: "Revenue in cents")))
        revenue.to(.dashboard("Sales", .top("best", count: 5)))
        sales.to(.dashboard("Sales", .table("latest")))
        sales.window(.tumbling(.minutes(1))).countByKey().to(
            .dashboard("Sales", .series("per-minute")))
    }

    static func scatterPlot(_ job: Job) {
        let points = job.topic("points", as: .json([Double].self))
            .map { ScatterPoint(x: $0[0], y: $0[1], group: Int($0[2])) }
        let centers = job.topic("centers", as: .json([Double].self))
            .map { ScatterPoint(x: $0[0], y: $0[1], group: Int($0[2]), isCenter: true) }
        points.union(centers).to(.dashboard("Clusters", .scatter("points", limit: 2000)))
    }
}
