import Millrace

/// Each kind of window.
/// The body of each static function can be the body of a job's `build` method.
enum WindowExamples {
    struct Sale: Codable {
        var shop: String
        var cents: Int
        var time: Timestamp
    }

    static func tumbling(_ job: Job) {
        job.topic("sales", as: .json(Sale.self))
            .eventTime(\.time, outOfOrderness: .seconds(30))
            .keyBy(\.shop)
            .window(.tumbling(.minutes(1)))
            .countByKey()
            .to(.topic("sales-per-minute", as: .json))
    }

    static func aggregations(_ job: Job) {
        let sales = job.topic("sales", as: .json(Sale.self)).eventTime(\.time)
        sales.keyBy(\.shop).window(.tumbling(.days(1)))
            .aggregateByKey(0, add: { $0 += $1.cents }, merge: { $0 += $1 })
            .topK(3).to(.topic("best-shops", as: .json))
        sales.map(\.cents).reduceByWindow(.sliding(.hours(1), every: .minutes(1)), +)
            .to(.topic("hourly-turnover", as: .json))
    }

    static func lateElements(_ job: Job) {
        let minutes = job.topic("sales", as: .json(Sale.self)).eventTime(\.time).keyBy(\.shop)
            .window(.tumbling(.minutes(1)), allowedLateness: .seconds(10))
        minutes.countByKey().to(.topic("sales-per-minute", as: .json))
        minutes.late.to(.topic("late-sales", as: .json))
    }

    static func timeZones(_ job: Job) {
        let sales = job.topic("sales", as: .json(Sale.self)).eventTime(\.time).keyBy(\.shop)
        sales.window(.tumbling(.days(1), timeZone: "America/New_York"))
            .countByKey(name: "days").to(.topic("sales-per-day", as: .json))
        // Weeks that start on Monday at 00:00 in Berlin.
        sales.window(.tumbling(.days(7), offset: .days(4), timeZone: "Europe/Berlin"))
            .countByKey(name: "weeks").to(.topic("sales-per-week", as: .json))
    }

    static func updatesOfOpenWindows(_ job: Job) {
        job.topic("sales", as: .json(Sale.self)).eventTime(\.time).keyBy(\.shop)
            .window(.tumbling(.days(1))).emit(.onUpdate)
            .countByKey().to(.topic("sales-today", as: .json))
    }

    static func sessions(_ job: Job) {
        let sessions = job.topic("sales", as: .json(Sale.self))
            .eventTime(\.time, outOfOrderness: .seconds(5)).keyBy(\.shop)
            .window(.session(gap: .minutes(30)))
        sessions.countByKey().to(.topic("busy-periods", as: .json))
        sessions.late.to(.topic("late-sales", as: .json))
    }

    static func countWindows(_ job: Job) {
        job.topic("sales", as: .json(Sale.self)).keyBy(\.shop).countWindow(100, every: 10)
            .aggregateByKey(0, add: { $0 += $1.cents }, merge: { $0 += $1 })
            .to(.topic("last-100-sales", as: .json))
    }

    static func processingTime(_ job: Job) {
        job.topic("lines", as: .text).split(separator: " ").processingTime()
            .countByValueAndWindow(.sliding(.seconds(30), every: .seconds(10)))
            .to(.topic("recent-words", as: .json))
    }
}
