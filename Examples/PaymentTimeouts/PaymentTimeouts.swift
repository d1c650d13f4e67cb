import Millrace
import MillraceRocksDB

/// The creation of an order, or a payment for it.
struct Event: Codable {
    enum Kind: String, Codable { case created, payment }

    var id: Int64
    var order: String
    var type: Kind
    var cents: Int64
    var time: Timestamp
}

/// How an order was closed, or a payment for an order that is not open.
struct Outcome: Codable {
    enum Status: String, Codable { case paid, expired, unexpected }

    var order: String
    var status: Status
    var due: Int64?
    var time: Timestamp
}

/// A payment after which the amount due would not fit in 64 bits.
struct AmountOutOfRange: Error, CustomStringConvertible {
    var due: Int64
    var payment: Int64

    var description: String { "\(due) cents due minus a payment of \(payment) is out of range" }
}

/// Keeps an order open until it is paid or its timer fires.
struct PaymentWatch: KeyedProcess {
    struct OpenOrder: Codable {
        var due: Int64
        var deadline: Timestamp
    }

    var timeout: Duration

    func process(
        _ event: Event, key: String, state: inout OpenOrder?, context: ProcessContext<Outcome>
    ) throws {
        switch (event.type, state) {
        case (.created, nil):
            let deadline = event.time + timeout
            state = OpenOrder(due: event.cents, deadline: deadline)
            context.setTimer(at: deadline)
        case (.created, _?):
            break
        case (.payment, nil):
            context.emit(Outcome(order: key, status: .unexpected, time: event.time))
        case (.payment, let order?):
            let (due, overflow) = order.due.subtractingReportingOverflow(event.cents)
            guard !overflow else { throw AmountOutOfRange(due: order.due, payment: event.cents) }
            if due > 0 {
                state?.due = due
            } else {
                state = nil
                context.cancelTimer(at: order.deadline)
                context.emit(Outcome(order: key, status: .paid, due: due, time: event.time))
            }
        }
    }

    func timer(key: String, state: inout OpenOrder?, context: ProcessContext<Outcome>) {
        guard let order = state else { return }
        state = nil
        context.emit(Outcome(order: key, status: .expired, due: order.due, time: order.deadline))
    }
}

/// Reports whether orders are paid in time.
@main struct PaymentTimeouts: StreamJob {
    func build(_ job: Job) throws {
        let prefix = try job.parameters.string("prefix", default: "")
        let timeout = try job.parameters.duration("timeout", default: .minutes(15))
        let disorder = try job.parameters.duration("out-of-orderness", default: .seconds(5))
        try job.chooseStateFromParameters()
        job.badRecords = .deadLetter

        job.topic(prefix + "events", as: .json(Event.self))
            .eventTime(\.time, outOfOrderness: disorder)
            .keyBy(\.order)
            .process(
                PaymentWatch(timeout: timeout), order: .eventTime,
                late: { $0.to(.topic(prefix + "late", originalOr: .json)) }
            )
            .to(.topic(prefix + "outcomes", as: .json))
    }
}
