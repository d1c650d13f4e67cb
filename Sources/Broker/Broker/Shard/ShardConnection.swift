/// A member of a group. The end of its connection counts only if it is a process of a job, which
/// the group's coordinator knows.
struct JobMember: Hashable {
    let group: String
    let member: String
}

/// The reasons for which a connection is not read.
struct PauseReasons: OptionSet {
    let rawValue: UInt8

    /// Too many of its requests wait for responses.
    static let backlog = PauseReasons(rawValue: 1)
    /// It exceeded a quota.
    static let throttle = PauseReasons(rawValue: 2)
    /// A step of its login is in progress.
    static let credentialCheck = PauseReasons(rawValue: 4)
    /// Its next step waits for the responses to its Produce requests.
    static let writes = PauseReasons(rawValue: 8)
}

/// A connection of a shard or of the control loop: its session and the order of its responses.
final class ShardConnection {
    let key: ConnectionKey
    var session: Session
    var throttle = ConnectionThrottle()
    /// Sequence of the oldest request that has not been answered.
    private var oldest: UInt64 = 0
    /// Sequence of the next request.
    private var next: UInt64 = 0
    /// Answers to requests behind the oldest, by sequence; nil for those that get none (acks=0).
    private var early: [UInt64: Reply?] = [:]
    private(set) var pauses: PauseReasons = []
    /// Produce requests that have not been answered.
    var unansweredWrites = 0
    var stepsAfterWrites: [StepAfterWrites] = []
    /// Members of groups that joined or told on it that they live.
    private(set) var jobMembers: Set<JobMember> = []

    init(key: ConnectionKey, info: ConnectionInfo) {
        self.key = key
        session = Session(info: info)
    }

    var info: ConnectionInfo { session.info }

    /// Adds or removes a reason to pause.
    /// - Returns: whether the runner must now stop or resume reading.
    func setPaused(_ reason: PauseReasons, _ isPaused: Bool) -> Bool {
        let wasReading = pauses.isEmpty
        if isPaused { pauses.formUnion(reason) } else { pauses.subtract(reason) }
        return wasReading != pauses.isEmpty
    }

    /// Requests that have not been answered.
    var outstanding: Int { Int(next - oldest) }
    /// Bytes of requests that are not answered, and of answers that wait for those before them.
    private(set) var outstandingBytes = 0

    /// A request of so many bytes has come.
    /// - Returns: its place in the order.
    func begin(bytes: Int) -> UInt64 {
        outstandingBytes += bytes
        next += 1
        return next - 1
    }

    /// A job process joins one group, so the set is cleared if a client exceeds 16 members.
    func joined(_ member: JobMember) {
        if jobMembers.count >= 16 { jobMembers = [] }
        jobMembers.insert(member)
    }

    /// The answer to the request in `place`; nil if it has none.
    /// - Parameters:
    ///   - bytes: of the request, as it began.
    ///   - send: is given the answers that can leave now, in order.
    func finish(
        _ place: UInt64, bytes: Int, with reply: Reply?, send: (Reply) -> Void
    ) {
        precondition(place >= oldest && place < next, "answered once")
        outstandingBytes -= bytes
        guard place == oldest else {
            let former = early.updateValue(reply, forKey: place)
            precondition(former == nil, "answered once")
            outstandingBytes += reply?.bytes.count ?? 0
            return
        }
        // The common case: the oldest request is answered, and nothing is stored.
        oldest += 1
        if let reply { send(reply) }
        while !early.isEmpty, let reply = early.removeValue(forKey: oldest) {
            oldest += 1
            guard let reply else { continue }
            outstandingBytes -= reply.bytes.count
            send(reply)
        }
    }
}
