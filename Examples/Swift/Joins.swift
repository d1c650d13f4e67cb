import Millrace

/// Each kind of join.
/// The body of each static function can be the body of a job's `build` method.
enum JoinExamples {
    struct AdEvent: Codable {
        var id: Int
        var ad: String
        var time: Timestamp
    }
    struct Order: Codable {
        var id: Int
        var customer: String
        var time: Timestamp
    }
    struct Customer: Codable {
        var address: String
    }

    static func interval(_ job: Job) {
        let views = job.topic("views", as: .json(AdEvent.self)).eventTime(\.time).keyBy(\.ad)
        let clicks = job.topic("clicks", as: .json(AdEvent.self)).eventTime(\.time).keyBy(\.ad)
        let attributions = views.leftOuterJoin(clicks, within: .minutes(10)) { view, click in
            ["view": view.id, "click": click?.id]
        } late: { views, clicks in
            views.union(clicks).to(.topic("late", as: .json))
        }
        attributions.to(.topic("attributions", as: .json))
    }

    static func windowed(_ job: Job) {
        let hour = Window.tumbling(.hours(1))
        let views = job.topic("views", as: .json(AdEvent.self)).eventTime(\.time).keyBy(\.ad)
            .window(hour)
        let clicks = job.topic("clicks", as: .json(AdEvent.self)).eventTime(\.time).keyBy(\.ad)
            .window(hour)
        views.join(clicks) { view, click in [view.id, click.id] }.to(.topic("pairs", as: .json))
        views.cogroup(clicks) { views, clicks in Double(clicks.count) / Double(max(views.count, 1))
        }
        .to(.topic("click-rates", as: .json))
    }

    static func latestValue(_ job: Job) {
        let customers = job.table("customers", key: String.self, as: .json(Customer.self))
        job.topic("orders", as: .json(Order.self)).keyBy(\.customer)
            .join(customers) { order, customer in "\(order.id) \(customer.address)" }
            .to(.topic("labels", as: .string))
    }

    static func asOfEventTime(_ job: Job) {
        let customers = job.table(
            "customers", as: .json(Customer.self), outOfOrderness: .seconds(5))
        job.topic("orders", as: .json(Order.self)).eventTime(\.time).keyBy(\.customer)
            .leftOuterJoin(customers, asOf: .eventTime) { order, customer in
                "\(order.id) \(customer?.address ?? "unknown")"
            } late: { orders in
                orders.to(.topic("late", as: .json))
            }
            .to(.topic("labels", as: .string))
    }

    static func broadcast(_ job: Job) {
        let customers = job.table("customers", as: .json(Customer.self)).broadcast()
        job.topic("orders", as: .json(Order.self))
            .join(customers, on: \.customer) { order, customer in "\(order.id) \(customer.address)"
            }
            .to(.topic("labels", as: .string))
    }
}
