internal import MillraceStreamCore
internal import MillraceStreams
internal import SQLEngine
internal import SQLValues
internal import SparkWire

/// The option `subscribePattern`.
struct TopicPattern: Sendable {
    let text: String
    /// As in Spark, it can match any part of a name, unless a checkpoint pins the anchored pattern.
    var searchesNames = true
    private let anywhere: JavaPattern
    private let anchored: JavaPattern

    init(_ text: String) throws(SparkError) {
        guard !text.isEmpty else { throw SparkError(.illegalArgument, "subscribePattern is empty") }
        self.text = text

        do {
            anywhere = try JavaPattern(text)
            // The text can end inside a quotation.
            let end = text.contains(/\\Q(?!.*\\E)/) ? #"\E"# : ""
            anchored = try JavaPattern(#"\A(?!__)(?:\#(text)\#(end))\z"#)
        } catch {
            throw SparkError(
                .illegalArgument,
                "subscribePattern '\(text)' is not a valid regular expression in Java's syntax: "
                    + error.message)
        }
    }

    func matches(_ topic: String) throws -> Bool {
        try (searchesNames ? anywhere : anchored).occurs(in: topic)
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
            return try anchored.occurs(in: topic)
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
