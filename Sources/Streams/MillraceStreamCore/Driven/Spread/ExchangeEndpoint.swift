internal import MillraceBase

/// One process's end of the exchange: it follows the heartbeats and the connections, and sorts
/// messages by attempt. It has no I/O, and gets only what is authentic.
///
/// A connection can lose its last messages. Both ends therefore end all their attempts with each
/// other when it fails, and no attempt skips a message.
package struct ExchangeEndpoint: Sendable {
    /// What each record of the exchange topic states before its heartbeat.
    package struct Envelope: Equatable, Sendable {
        package var sender: RunID
        /// Counts from 1 for each sender.
        package var sequence: UInt64

        package init(sender: RunID, sequence: UInt64) {
            self.sender = sender
            self.sequence = sequence
        }
    }

    /// Why an attempt has ended.
    package enum Ending: Sendable {
        case lost(AttemptLost)
        /// An executor has reported the query's error.
        case failed(ExchangeMessage, by: RunID)
    }

    private struct Attempt {
        var members: Set<RunID>
        var inbox: [RunID: Deque<ExchangeMessage>] = [:]
        var ending: Ending?
    }

    package var roster: ProcessRoster
    /// Changes whenever an attempt gets a message or ends.
    package private(set) var changeCount = 0
    private var heartbeatCount: UInt64 = 0
    private var lastHeartbeats: [RunID: UInt64] = [:]
    private var attempts: [AttemptID: Attempt] = [:]
    private var started: [AttemptID] = []
    private var lastAttempt: Int64 = 0
    private var newestAttempt: AttemptID?
    private let bug: TriggerBug?

    package init(_ roster: ProcessRoster, bug: TriggerBug? = nil) {
        self.roster = roster
        self.bug = bug
    }

    // MARK: Heartbeats

    package mutating func makeHeartbeat(isTick: Bool) -> (Envelope, ProcessHeartbeat) {
        heartbeatCount += 1
        return (
            Envelope(sender: roster.id, sequence: heartbeatCount),
            roster.makeHeartbeat(isTick: isTick)
        )
    }

    /// Counts a record that is forged or damaged.
    package mutating func drop() { roster.own.dropped += 1 }

    /// A heartbeat that repeats is only counted.
    package mutating func note(_ heartbeat: ProcessHeartbeat, in envelope: Envelope) {
        guard envelope.sequence > lastHeartbeats[envelope.sender] ?? 0 else { return drop() }
        lastHeartbeats[envelope.sender] = envelope.sequence
        for (process, cause) in roster.note(heartbeat, from: envelope.sender) {
            endAttempts(with: process, cause)
        }
    }

    // MARK: Connections

    /// The number of a connection that this process opens now.
    package var nextConnection: Int { roster.own.losses + 1 }

    package mutating func didConnect(_ number: Int, to receiver: RunID) {
        roster.links[receiver, default: .init()].outgoing = number
        roster.links[receiver]?.failure = nil
        roster.wantsHeartbeat = true
    }

    /// Notes that the connection to a process has failed, or could not be opened.
    package mutating func didFail(to receiver: RunID, _ cause: String) {
        var link = roster.links[receiver] ?? .init()
        let wasOpen = link.outgoing.take() != nil
        if roster[receiver] != nil { link.failure = (cause, link.failure?.since ?? roster.clock) }
        roster.links[receiver] = link
        roster.own.losses += 1
        if wasOpen { lose("to", receiver, cause) }
    }

    /// - Returns: false if a later connection from the sender has already arrived.
    package mutating func accept(_ number: Int, from sender: RunID) -> Bool {
        let link = roster.links[sender] ?? .init()
        guard number > link.lastIncoming else { return false }
        if let earlier = link.incoming { didClose(earlier, from: sender, "it was replaced") }
        roster.links[sender, default: .init()].incoming = number
        roster.links[sender]?.lastIncoming = number
        roster.wantsHeartbeat = true
        return true
    }

    /// Only the messages of an open connection may be delivered.
    package func isOpen(_ number: Int, from sender: RunID) -> Bool {
        roster.links[sender]?.incoming == number
    }

    package mutating func didClose(_ number: Int, from sender: RunID, _ cause: String) {
        guard isOpen(number, from: sender) else { return }
        roster.links[sender]?.incoming = nil
        lose("from", sender, cause)
    }

    private mutating func lose(_ direction: String, _ process: RunID, _ cause: String) {
        roster.wantsHeartbeat = true
        guard bug != .resumeConnection else { return }
        let other = roster[process].map { "worker \($0.worker)" } ?? "a process"
        endAttempts(with: process, "the connection \(direction) \(other) was lost (\(cause))")
    }

    /// Returns the only connection that may carry these bytes. Without one, the attempt ends.
    package mutating func connection(to receiver: RunID, for bytes: Int, of attempt: AttemptID)
        -> Int?
    {
        guard let number = roster.links[receiver]?.outgoing else {
            let other = roster[receiver].map { "worker \($0.worker)" } ?? "a process"
            end(attempt, .lost(AttemptLost("there is no connection to \(other)")))
            return nil
        }
        roster.links[receiver]?.sentBytes += UInt64(bytes)
        return number
    }

    // MARK: Attempts

    /// Starts an attempt of this driver.
    package mutating func open(with executors: [RunID]) -> AttemptID {
        lastAttempt += 1
        let id = AttemptID(driver: roster.id, number: lastAttempt)
        attempts[id] = Attempt(members: Set(executors))
        newestAttempt = id
        if executors.contains(where: { roster[$0] == nil || roster.links[$0]?.incoming == nil }) {
            end(id, .lost(AttemptLost("a process has left")))
        }
        return id
    }

    /// Tells an executor's attempt who else takes part.
    package mutating func add(members: [RunID], to attempt: AttemptID) {
        attempts[attempt]?.members.formUnion(members)
    }

    /// The attempts that drivers have started here since the last call.
    package mutating func takeStarted() -> [AttemptID] {
        defer { started = [] }
        return started
    }

    /// A message for an attempt that is unknown or has ended has no effect.
    package mutating func deliver(_ message: ExchangeMessage, of id: AttemptID, from sender: RunID)
    {
        let isUntagged = bug == .untaggedBlocks && [.blocks, .lastBlocks].contains(message.kind)
        let id = isUntagged ? newestAttempt ?? id : id

        if message.kind == .prepare, sender == id.driver, !roster.own.isDriver {
            attempts[id] = Attempt(members: [sender])
            started.append(id)
            newestAttempt = id
            // No later heartbeat would end the attempt of a driver that is already gone.
            if roster[sender] == nil { end(id, .lost(AttemptLost("the driver does not respond"))) }
        }
        guard attempts[id]?.members.contains(sender) == true, attempts[id]?.ending == nil else {
            return
        }
        switch message.kind {
        case .close: end(id, .lost(AttemptLost("the driver has ended the attempt")))
        case .lost:
            let cause = withExtendedLifetime(message) {
                String(decoding: message.body.bytes, as: UTF8.self)
            }
            end(id, .lost(AttemptLost("on worker \(roster[sender]?.worker ?? "?"), \(cause)")))
        case .failed: end(id, .failed(message, by: sender))
        default:
            attempts[id]?.inbox[sender, default: Deque()].append(message)
            changeCount += 1
        }
    }

    package mutating func take(of id: AttemptID, from sender: RunID) -> ExchangeMessage? {
        attempts[id]?.inbox[sender]?.popFirst()
    }

    /// Nil while the attempt lasts.
    package func ending(of id: AttemptID) -> Ending? {
        guard let attempt = attempts[id] else { return .lost(AttemptLost("the attempt has ended")) }
        return attempt.ending
    }

    package mutating func end(_ id: AttemptID, _ ending: Ending) {
        guard let attempt = attempts[id], attempt.ending == nil else { return }
        attempts[id] = Attempt(members: attempt.members, ending: ending)
        changeCount += 1
    }

    package mutating func remove(_ id: AttemptID) { attempts[id] = nil }

    private mutating func endAttempts(with process: RunID, _ cause: String) {
        for (id, attempt) in attempts where attempt.members.contains(process) {
            end(id, .lost(AttemptLost(cause)))
        }
    }
}
