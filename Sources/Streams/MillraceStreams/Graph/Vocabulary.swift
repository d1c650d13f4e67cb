/// The names that a job's author knows its options by.
///
/// The engine and the connectors advise Swift options in their messages. The API of another
/// language lists its own spelling of each, and messages are translated where they leave the job.
package struct Vocabulary: Sendable {
    private let phrases: [(swift: String, own: String)]

    package static let swift = Vocabulary([])

    /// - Parameter phrases: are replaced in this order.
    package init(_ phrases: [(swift: String, own: String)]) { self.phrases = phrases }

    package func translate(_ message: String) -> String {
        guard !phrases.isEmpty else { return message }
        let bytes = phrases.reduce(Array(message.utf8)) {
            $0.replacing($1.swift.utf8, with: $1.own.utf8)
        }
        return String(decoding: bytes, as: UTF8.self)
    }
}
