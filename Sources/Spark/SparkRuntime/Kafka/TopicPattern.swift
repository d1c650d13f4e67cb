internal import MillraceBase
internal import MillraceStreamCore
internal import MillraceStreams
internal import SQLEngine
internal import SQLValues
internal import SparkWire

/// The option `subscribePattern`.
struct TopicPattern: Sendable {
    let text: String
    /// As in Spark, it can match any part of a name.
    private var java: JavaPattern?
    /// The rule of versions before 0.5.0: RE2's syntax, and the whole name. It applies to their
    /// checkpoints, and to a pattern that is not valid in Java.
    private let wholeName: LinearRegex?

    init(_ text: String) throws(SparkError) {
        guard !text.isEmpty else { throw SparkError(.illegalArgument, "subscribePattern is empty") }
        self.text = text
        wholeName = LinearRegex(text)

        do { java = try JavaPattern(text) } catch {
            guard wholeName == nil else { return }
            throw SparkError(
                .illegalArgument,
                "subscribePattern '\(text)' is not a valid regular expression: \(error.message)")
        }
    }

    var searchesNames: Bool { java != nil }

    mutating func keepWholeNames() { if wholeName != nil { java = nil } }

    func matches(_ topic: String) throws -> Bool {
        if let java { return try java.occurs(in: topic) }
        return !topic.hasPrefix("__") && wholeName?.matches(topic) == true
    }

    /// The matching topics, without Millrace's own. A query that read its checkpoint would trigger
    /// itself forever.
    /// - Parameter program: The name of the program that reads them.
    func select(from topics: [String], program: String) throws -> Set<String> {
        let programs = Set(topics.compactMap { QueryTopics(owning: $0)?.name } + [program])
        let jobs = Self.jobs(in: Set(topics))

        let selected = try topics.filter(matches).filter { topic in
            let isInternal =
                topic.hasPrefix("__millrace_") || topic == "__remote_log_metadata"
                || topic.hasSuffix(JobTopics.logSuffix) || QueryTopics(owning: topic) != nil
                || topic.hasPrefix(ProgramSavepoint.topicPrefix(of: program))
            guard !isInternal, !programs.contains(where: { topic == "\($0).exchange" }) else {
                return false
            }
            // The pattern `orders` must not read the status of the job `orders`.
            return wholeName?.matches(topic) == true
                || !jobs.contains { JobTopics($0).includes(topic) }
        }
        return Set(selected)
    }

    /// A job has a log, or both a state and a status.
    private static func jobs(in topics: Set<String>) -> [String] {
        topics.compactMap { topic in
            guard let dot = topic.lastIndex(of: ".") else { return nil }
            let own = JobTopics(String(topic[..<dot]))
            let isJob = topic == own.log || topic == own.status && topics.contains(where: own.owns)
            return isJob ? own.job : nil
        }
    }
}

extension JobTopics {
    fileprivate func includes(_ topic: String) -> Bool {
        guard topic.hasPrefix("\(job).") else { return false }

        let kind = topic.dropFirst(job.count + 1)
        return owns(topic) || ["status", "errors", "connectors", "exchange"].contains(kind)
            || topic == job + DashboardRecord.topicSuffix
            || ["in.", "out.", "savepoint."].contains { kind.hasPrefix($0) }
    }
}
