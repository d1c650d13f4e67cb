internal import MillraceBase

/// The one question that a follower has open towards its leader. Answers to any other are late.
struct Fetcher: Equatable {
    private(set) var question: Question?
    /// When to ask, or to ask again.
    private(set) var askAt: Instant
    /// The leader's snapshot is whole and being put in the log's place.
    var isInstalling = false

    /// When the last question was asked.
    private var askedAt = Instant.zero
    /// Until when all that was committed is known.
    private(set) var knownUntil: Instant?
    private var lastCorrelation: Int32 = 0
    /// Whether the last question was lost with its connection.
    private var isLost = false

    init(at now: Instant) { askAt = now }

    mutating func nextCorrelation() -> Int32 {
        lastCorrelation &+= 1
        return lastCorrelation
    }

    mutating func asked(_ question: Question, at now: Instant, until deadline: Instant) {
        (self.question, askedAt, askAt) = (question, now, deadline)
    }

    /// The last answer had all that was committed.
    mutating func knowsAll() { knownUntil = askedAt }

    /// - Returns: whether this is what was asked last.
    mutating func answered(_ question: Question) -> Bool {
        guard self.question == question else { return false }
        (self.question, askAt, isLost) = (nil, .distantFuture, false)
        return true
    }

    /// - Returns: whether the question before had an answer.
    mutating func lost() -> Bool {
        defer { isLost = true }
        return !isLost
    }

    mutating func ask(at time: Instant) { (question, askAt) = (nil, time) }
}
