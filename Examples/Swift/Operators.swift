import Millrace

/// Stateless transformations, aggregations and sinks.
/// The body of each static function can be the body of a job's `build` method.
enum OperatorExamples {
    struct Order: Codable {
        var customer: String
        var cents: Int
        var time: Timestamp
    }

    static func transformations(_ job: Job) {
        let orders = job.topic("orders", as: .json(Order.self))
        let large = orders.filter { $0.cents > 10_000 }
        let customers = large.map { $0.customer }.peek { print($0) }
        let letters = customers.flatMap { $0.map { String($0) } }
        letters.to(.topic("letters", as: .string))
    }

    static func branches(_ job: Job) {
        let orders = job.topic("orders", as: .json(Order.self))
        let (refunds, sales) = orders.branch { $0.cents < 0 }
        refunds.to(.topic("refunds", as: .json))
        sales.union(job.topic("old-orders", as: .json)).to(.topic("sales", as: .json))
    }

    static func aggregationsByKey(_ job: Job) {
        let orders = job.topic("orders", as: .json(Order.self)).keyBy(\.customer)
        orders.countByKey().to(.topic("orders-by-customer", as: .json))
        orders.reduceByKey { $0.cents > $1.cents ? $0 : $1 }.to(.topic("largest-orders", as: .json))
        orders.aggregateByKey(0, add: { $0 += $1.cents }, merge: { $0 += $1 })
            .to(.topic("turnover", as: .json))
    }

    static func runningTotals(_ job: Job) {
        job.topic("lines", as: .text).split(separator: " ").countByValue()
            .to(.topic("words", as: .json))
        let orders = job.topic("orders", as: .json(Order.self))
        orders.keyBy(\.customer).mapValues { $0.cents }.reduceByKey(max).to(
            .topic("best-sales", as: .json))
        orders.map(\.cents).reduce(+).to(.topic("total", as: .json))
    }

    static func repartitioning(_ job: Job) {
        job.topic("orders", as: .json(Order.self)).repartition()
            .map { "\($0.customer) paid \($0.cents)" }.to(.topic("receipts", as: .string))
    }

    static func idempotentBatches(_ job: Job) {
        struct Database {
            func insert(_ orders: [Order], unlessKnown id: String) throws {}
        }
        let database = Database()
        job.topic("orders", as: .json(Order.self)).foreachBatch { orders, id in
            try database.insert(orders, unlessKnown: "\(id)")
        }
    }

    static func debugging(_ job: Job) {
        job.topic("orders", as: .json(Order.self)).keyBy(\.customer).groupByKey().show()
    }

    static func wordCount(_ job: Job) {
        job.topic("lines", as: .text).split(separator: " ").countByValue()
            .to(.topic("words", as: .json))
    }

    static func countsPerBatch(_ job: Job) {
        job.topic("lines", as: .text).split(separator: " ").processingTime()
            .countByValueAndWindow(.tumbling(.seconds(10))).to(.topic("words-per-batch", as: .json))
    }
}
