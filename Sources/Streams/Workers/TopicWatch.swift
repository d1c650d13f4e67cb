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
        let reading = try await TopicReading(topic, client, isFollowed: true)
        do throws(ClientError) {
            var all: [String: [UInt8]] = [:]
            try await reading.readAll(patience: client.requestTimeout) { record in
                if let key = record.key {
                    all[String(decoding: key, as: UTF8.self)] = record.value
                }
            }
            tell(.all(all))
            while !Task.isCancelled {
                for record in try await reading.next() {
                    guard let key = record.key else { continue }
                    tell(.changed(String(decoding: key, as: UTF8.self), record.value))
                }
            }
        } catch {
            await reading.close()
            throw error
        }
        await reading.close()
    }
}
