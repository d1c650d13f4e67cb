internal import MillraceBase

// Job processes use sessions of about two seconds, so that the lanes of a frozen process move soon.
// Such a session must not expire because the coordinator itself was unavailable.
extension GroupCoordinator {
    /// The time that a job process has to reach a coordinator that has moved or stalled. Sessions
    /// below it are called short.
    static let jobRecoveryTimeout = Duration.seconds(6)

    func hasShortSession(_ member: Member, in group: String) -> Bool {
        Duration.milliseconds(member.sessionTimeoutMs) < Self.jobRecoveryTimeout
            && classic[group]?.protocolType == jobProtocolType
    }

    /// Starts the first three quarters of a short session. `sessionOverdue` starts the rest, so a
    /// coordinator that wakes from a stall reads the waiting heartbeats before it removes a member.
    mutating func startShortSession(of member: Member, in group: String, _ now: Moment) {
        let due = now.instant + .milliseconds(member.sessionTimeoutMs) * 3 / 4
        classic[group]?.members[member.id]?.session = timers.schedule(
            .sessionOverdue(group: group, member: member.id, due: due), at: due)
    }

    mutating func sessionOverdue(_ group: String, _ member: String, due: Instant, _ now: Moment) {
        guard let found = classic[group]?.members[member] else { return }
        let rest = Duration.milliseconds(found.sessionTimeoutMs) / 4
        let hasStalled = now.instant - due > rest
        expireSession(group, member, after: hasStalled ? Self.jobRecoveryTimeout : rest, now)
    }

    /// Starts the session of a member that was loaded from the log.
    mutating func resumeSession(_ group: String, _ member: String, _ now: Moment) {
        guard let found = classic[group]?.members[member], hasShortSession(found, in: group) else {
            return restartSession(group, member, now)
        }
        expireSession(group, member, after: Self.jobRecoveryTimeout, now)
    }
}
