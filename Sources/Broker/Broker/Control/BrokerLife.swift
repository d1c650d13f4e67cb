internal import MillraceBase

/// A broker's life towards the controller: register, catch up, serve, say goodbye. One a process.
///
/// Logs are opened only with metadata that knows of this life (KAFKA-14616): what a former life led
/// is then led by others, or anew.
struct BrokerLife {
    enum Event {
        /// The mark of `.save` is on disk, or `.forgetLoss` is done.
        case saved
        /// - Parameter epoch: nil: refused, or unanswered; it is asked again.
        case registered(epoch: Int64?)
        /// There is another controller to speak to: it is to hear soon who is alive.
        case controllerFound
        /// The controller knows another life of this id, or none.
        case isStale
        case heartbeat(isFenced: Bool, shouldShutDown: Bool)
        /// The active controller's `broker.session.timeout.ms`; −1 if it does not report one.
        case sessionTimeout(ms: Int32)
        /// The published metadata reaches to here.
        case replayed(end: Offset)
        /// The logs of `.openReplicas` are open.
        /// - Parameter hasLostRecords: damaged ones had to be cut off.
        case opened(hasLostRecords: Bool)
        case stopRequested
        /// The disk, or the metadata, cannot be used any more: others are to lead.
        case failed
        case tick
    }

    enum Effect: Equatable {
        case save(LifeMark)
        /// The controller knows that records are missing.
        case forgetLoss
        /// - Parameter previousEpoch: of the last life, if nothing of it was lost; else −1.
        case register(incarnation: Uuid, previousEpoch: Int64)
        case heartbeat(epoch: Int64, wantsFence: Bool, wantsShutDown: Bool)
        /// The configured heartbeat interval does not fit the controller's session timeout.
        case shortenedInterval(ms: Int32, sessionMs: Int32)
        /// The shards take up the metadata from now on.
        case openReplicas
        /// The goodbye is over.
        case stop
    }

    private enum Phase {
        case marking, registering, catchingUp, opening, serving, stopping, stopped
    }

    private let bootID: String
    private let configuredInterval: Duration
    private var heartbeatInterval: Duration
    private let opensEarly: Bool
    private var incarnation: Uuid
    private var random: SeededGenerator
    private var phase = Phase.marking
    private var mark: LifeMark
    private var isOpen = false
    /// A registration of this life said that it may lack something.
    private var isLossTold = false
    /// There is a note on disk that records are missing.
    private var hasLossNote: Bool
    /// Marks that are not on disk yet.
    private var marksDue = 0
    private var hasFailed = false
    private var end = Offset.zero
    private var stopBy = Instant.distantFuture
    /// When it speaks next.
    private(set) var deadline = Instant.distantFuture
    /// Of the accepted registration; −1 before.
    private(set) var epoch: Int64 = -1
    /// Of a registration that it has given up: a late answer may still name it.
    private var formerEpoch: Int64 = -1

    /// How long a goodbye may take: others take over the leaderships meanwhile.
    static let goodbyeMax = Duration.seconds(10)

    /// - Parameters:
    ///   - mark: what the last life left; nil in a new directory.
    ///   - cleanEpoch: the broker epoch that a clean stop noted; nil after any other.
    ///   - hasLostRecords: damaged ones were cut off, and the controller was not told.
    ///   - hasLostTopics: the same for the unsynced records of some topics only.
    ///   - hasJournal: an intact journal was replayed, so a reboot has lost no synced record.
    ///   - opensEarly: a rule that is broken (`NodeMutation.openEarly`).
    init(
        bootID: String, mark: LifeMark?, cleanEpoch: Int64?, hasLostRecords: Bool,
        hasLostTopics: Bool = false, hasJournal: Bool = false, heartbeatInterval: Duration,
        opensEarly: Bool = false, random: SeededGenerator, into effects: inout [Effect]
    ) {
        (self.bootID, self.heartbeatInterval, self.random) = (bootID, heartbeatInterval, random)
        (configuredInterval, self.opensEarly) = (heartbeatInterval, opensEarly)
        hasLossNote = hasLostRecords || hasLostTopics
        incarnation = Uuid.random(using: &self.random)
        let old = mark ?? LifeMark()
        let isAnotherBoot = cleanEpoch == nil && !old.bootID.isEmpty && old.bootID != bootID
        // Kept until the controller knows: a second start in the same boot has lost as much.
        self.mark = LifeMark(
            bootID: bootID, brokerEpoch: max(old.brokerEpoch, cleanEpoch ?? -1),
            hasLost: isAnotherBoot && !hasJournal || old.hasLost || hasLostRecords)
        save(into: &effects)
    }

    private mutating func save(into effects: inout [Effect]) {
        marksDue += 1
        effects.append(.save(mark))
    }

    /// Whether heartbeats tell the controller how far the metadata has been replayed.
    var isRegistered: Bool { epoch >= 0 }

    mutating func step(_ event: Event, at now: Instant, into effects: inout [Effect]) {
        switch event {
        case .saved:
            marksDue -= 1
            if phase == .marking {
                phase = .registering
                speak(at: now, into: &effects)
            } else {
                serve(at: now, into: &effects)
            }
        case .controllerFound: speak(at: now, into: &effects)
        case .registered(let epoch): registered(epoch, at: now, into: &effects)
        case .isStale:
            // A registration of an earlier life came late and replaced ours: we are here, and ask
            // again, as another incarnation that has lost nothing.
            guard isRegistered, !hasFailed, phase != .stopping, phase != .stopped else { return }
            registerAnew(at: now, into: &effects)
        case .heartbeat(_, let shouldShutDown):
            if phase == .stopping, shouldShutDown { stop(into: &effects) }
        case .sessionTimeout(let ms): adapt(toSessionMs: ms, at: now, into: &effects)
        case .replayed(let end):
            self.end = end
            catchUp(at: now, into: &effects)
        case .opened(let hasLostRecords):
            isOpen = true
            hasLossNote = hasLossNote || hasLostRecords
            guard hasLostRecords, !isLossTold, phase == .opening else {
                return serve(at: now, into: &effects)
            }
            // It has registered as one that has all: it begins again before it may lead.
            mark.hasLost = true
            save(into: &effects)
            registerAnew(at: now, into: &effects)
        case .stopRequested:
            guard phase == .serving else { return stop(into: &effects) }
            phase = .stopping
            stopBy = now + Self.goodbyeMax
            speak(at: now, into: &effects)
        case .failed:
            hasFailed = true
            if isRegistered { speak(at: now, into: &effects) }
        case .tick:
            if phase == .stopping, now >= stopBy { return stop(into: &effects) }
            if now >= deadline { speak(at: now, into: &effects) }
        }
    }

    /// Shortens the heartbeat interval so that one late heartbeat does not end the session.
    private mutating func adapt(
        toSessionMs ms: Int32, at now: Instant, into effects: inout [Effect]
    ) {
        let fits = ms <= 0 || configuredInterval * 3 <= .milliseconds(ms)
        let shortened = max(1, ms / 4)
        let interval = fits ? configuredInterval : .milliseconds(shortened)
        guard interval != heartbeatInterval else { return }
        heartbeatInterval = interval
        guard !fits else { return }
        if deadline != .distantFuture { deadline = min(deadline, now + interval) }
        effects.append(.shortenedInterval(ms: shortened, sessionMs: ms))
    }

    private mutating func registerAnew(at now: Instant, into effects: inout [Effect]) {
        (phase, formerEpoch, epoch) = (.registering, epoch, -1)
        incarnation = Uuid.random(using: &random)
        speak(at: now, into: &effects)
    }

    private mutating func stop(into effects: inout [Effect]) {
        guard phase != .stopped else { return }
        (phase, deadline) = (.stopped, .distantFuture)
        effects.append(.stop)
    }

    private mutating func speak(at now: Instant, into effects: inout [Effect]) {
        switch phase {
        case .marking, .stopped: deadline = .distantFuture
        case .registering:
            guard !hasFailed else { return deadline = .distantFuture }
            deadline = now + heartbeatInterval / 5
            effects.append(
                .register(
                    incarnation: incarnation, previousEpoch: mark.hasLost ? -1 : mark.brokerEpoch))
        case .catchingUp, .opening, .serving, .stopping:
            deadline = now + (phase == .stopping ? .milliseconds(50) : heartbeatInterval)
            effects.append(
                .heartbeat(
                    epoch: epoch,
                    wantsFence: phase == .catchingUp || phase == .opening || hasFailed,
                    wantsShutDown: phase == .stopping))
        }
    }

    private mutating func registered(
        _ epoch: Int64?, at now: Instant, into effects: inout [Effect]
    ) {
        guard phase == .registering, let epoch, epoch != formerEpoch else { return }
        (self.epoch, phase) = (epoch, .catchingUp)
        isLossTold = isLossTold || mark.hasLost
        mark = LifeMark(bootID: bootID, brokerEpoch: epoch, hasLost: false)
        save(into: &effects)
        deadline = now + heartbeatInterval
        catchUp(at: now, into: &effects)
    }

    private mutating func catchUp(at now: Instant, into effects: inout [Effect]) {
        guard phase == .catchingUp, end.rawValue > epoch || opensEarly else { return }
        phase = .opening
        if isOpen { serve(at: now, into: &effects) } else { effects.append(.openReplicas) }
    }

    /// Leaderships come with the unfencing: the logs are open before. So is this life's epoch on
    /// disk: killed without it, the next could not prove that it has all that was written here.
    private mutating func serve(at now: Instant, into effects: inout [Effect]) {
        guard phase == .opening, isOpen else { return }
        if hasLossNote {
            // Else the next life would lose its standing for what this one has made good.
            hasLossNote = false
            marksDue += 1
            effects.append(.forgetLoss)
        }
        guard marksDue == 0 else { return }
        phase = .serving
        speak(at: now, into: &effects)
    }
}
