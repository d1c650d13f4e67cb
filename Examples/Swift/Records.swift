import Millrace

/// Formats, keys, headers and start positions.
/// The body of each static function can be the body of a job's `build` method.
enum RecordExamples {
    struct Payment: Codable {
        var account: String
        var cents: Int
        var time: Timestamp
        var note: String?
    }

    static func formats(_ job: Job) {
        job.topic("payments", as: .json(Payment.self)).map { $0.account }.to(
            .topic("accounts", as: .string))
    }

    static func customFormat(_ job: Job) {
        let json = Format<Payment>.json
        let versioned = Format<Payment>.custom(
            read: { try json.decode($0.dropFirst()) }, write: { try [1] + json.encode($0) })
        job.topic("payments-v1", as: versioned).to(
            .topic("payments", as: .schemaRegistry(json, id: 7)))
    }

    static func timestamps(_ job: Job) {
        job.topic("payments", as: .json(Payment.self, timestamps: .seconds))
            .to(.topic("readable-payments", as: .json(timestamps: .rfc3339)))
    }

    static func copyOfATopic(_ job: Job) {
        job.records("accounts", as: .bytes).to(.records("accounts-copy", as: .bytes))
    }

    static func headersAndTombstones(_ job: Job) {
        job.records("payments", key: .string, as: .json(Payment.self))
            .filter { $0.header("source")?.text != "test" }
            .map { record in
                var amount = record.mapValue { $0.cents }
                amount.headers.append(TopicHeader("source-offset", text: "\(record.offset)"))
                return amount
            }
            .to(.records("amounts", key: .string, as: .json))
        job.topic("closed-accounts", as: .string)
            .map { TopicRecord<String, Int>(key: $0, value: nil) }
            .to(.records("amounts", key: .string, as: .json))
    }

    static func keysOfResults(_ job: Job) {
        let payments = job.topic("payments", as: .json(Payment.self))
        payments.to(.topic("payments-by-account", as: .json, key: { $0.account }))
        payments.filter { $0.cents < 0 }.to(.topic("refunds", originalOr: .json))
    }

    static func startPosition(_ job: Job) {
        job.topic("payments", as: .json(Payment.self), from: .latest).to(
            .topic("new-payments", as: .json))
    }

    static func deadLetters(_ job: Job) {
        job.badRecords = .deadLetter
    }
}
