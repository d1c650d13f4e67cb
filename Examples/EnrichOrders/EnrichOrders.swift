import Millrace
import MillraceRocksDB

/// A version of a customer. The record's key is the customer's ID.
struct Customer: Codable {
    var address: String
}

/// An order of a customer.
struct Order: Codable {
    var id: Int64
    var customer: String
    var time: Timestamp
}

/// An order with its address, if the customer was known.
struct Delivery: Codable {
    var id: Int64
    var customer: String
    var address: String?
}

/// Adds to each order the address that its customer had at the time of the order.
@main struct EnrichOrders: StreamJob {
    enum Join: String, CaseIterable { case inner, left }

    func build(_ job: Job) throws {
        let prefix = try job.parameters.string("prefix", default: "")
        let join = try job.parameters.choice("join", default: Join.left)
        let disorder = try job.parameters.duration("out-of-orderness", default: .seconds(5))
        try job.chooseStateFromParameters()
        job.badRecords = .deadLetter

        let customers = job.table(
            prefix + "customers", key: String.self, as: .json(Customer.self),
            outOfOrderness: disorder)
        let orders = job.topic(prefix + "orders", as: .json(Order.self))
            .eventTime(\.time, outOfOrderness: disorder)
            .keyBy(\.customer)
        func late(orders: DataStream<Order>) {
            orders.to(.topic(prefix + "late", originalOr: .json))
        }
        let deliver = { @Sendable (order: Order, customer: Customer?) in
            Delivery(id: order.id, customer: order.customer, address: customer?.address)
        }

        let deliveries =
            switch join {
            case .inner: orders.join(customers, asOf: .eventTime, deliver, late: late)
            case .left: orders.leftOuterJoin(customers, asOf: .eventTime, deliver, late: late)
            }
        deliveries.to(.topic(prefix + "deliveries", as: .json))
    }
}
