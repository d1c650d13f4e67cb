internal import MillraceBase
internal import MillraceClient
internal import MillraceClientCore

/// Follows the newest values of a compacted topic.
struct TopicWatch: Sendable {
    /// What it has found.
    enum News: Sendable {
        /// All that there are; comes first, and again when the topic was lost.
        case all([String: [UInt8]])
        /// Nil: there is no more under that key.
        case changed(String, [UInt8]?)
    }

    let topic: String
    let client: ClientSettings
    /// Nil: nobody needs to know that it cannot be read.
    let log: Log?
    let tell: @Sendable (News) -> Void
    /// Overrides `client` for each attempt, for credentials that change.
    var currentClient: (@Sendable () -> ClientSettings?)?
    /// Otherwise the existing records arrive as changes. Fetches can then wait longer, because no
    /// empty one needs to show the end.
    var startsWithAll = true

    /// Follows it until the task is cancelled.
    func run() async {
        while !Task.isCancelled {
            do throws(ClientError) {
                try await follow()
            } catch {
                guard !Task.isCancelled else { return }
                log?.warn("cannot read topic \(topic)", about: topic, ["cause": "\(error)"])
                // Cancelled: the loop ends.
                try? await Task.sleep(for: .seconds(1))
            }
        }
    }

    private func follow() async throws(ClientError) {
        let client = currentClient?() ?? client
        let reading = try await TopicReading(topic, client, maxWaitMs: startsWithAll ? 500 : 5000)
        try await reading.closing { reading async throws(ClientError) in
            if startsWithAll {
                tell(.all(try await reading.newestValues(timeout: client.requestTimeout)))
            }
            while !Task.isCancelled {
                let records = try await reading.next(timeout: .seconds(10))
                let newest = Dictionary(records.map { ($0.key, $0.offset) }) { $1 }

                for record in records where startsWithAll || newest[record.key] == record.offset {
                    guard let key = record.key else { continue }
                    tell(.changed(String(decoding: key, as: UTF8.self), record.value))
                }
            }
        }
    }
}
