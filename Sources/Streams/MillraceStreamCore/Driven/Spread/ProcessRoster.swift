/// Decides from their heartbeats which processes of a job are alive, and which are connected to
/// each other. It has no I/O.
///
/// All heartbeats go to one partition, and a process's own heartbeats there are its clock. So a
/// pause of the process itself, or of that partition's leader, makes no other process look dead.
package struct ProcessRoster: Sendable {
    /// A process is gone after this many ticks without a heartbeat.
    package static let timeoutTicks: Int64 = 10

    /// This process's two connections with another. Each carries messages in one direction.
    struct Link {
        var outgoing: Int?
        var incoming: Int?
        /// The highest number of a connection from the other process.
        var lastIncoming = 0
        var sentBytes: UInt64 = 0
        /// The latest error of `outgoing`, and the tick since which it has been closed.
        var failure: (cause: String, since: Int64)?
    }

    private struct Entry {
        var heartbeat: ProcessHeartbeat
        var heardAt: Int64
        var since: Int64
    }

    package let id: RunID
    package var own: ProcessHeartbeat
    /// The last of the process's own ticks that it has read.
    package private(set) var clock: Int64 = 0
    /// Whether the process reads the heartbeats.
    package var isListening = false
    /// Whether others wait for the next heartbeat.
    package var wantsHeartbeat = true
    var links: [RunID: Link] = [:]
    private var entries: [RunID: Entry] = [:]

    package init(id: RunID, _ own: ProcessHeartbeat) {
        self.id = id
        self.own = own
    }

    package subscript(process: RunID) -> ProcessHeartbeat? { entries[process]?.heartbeat }

    package var process: LaneLayout.Process {
        LaneLayout.Process(id: id, worker: own.worker, name: own.name)
    }

    /// The processes that have responded to this one, ordered by worker. A replayed heartbeat
    /// cannot name this process, so it adds none.
    private var responders: [(id: RunID, heartbeat: ProcessHeartbeat)] {
        entries.map { (id: $0.key, heartbeat: $0.value.heartbeat) }
            .filter { $0.heartbeat.peers.contains { $0.id == id } }
            .sorted { ($0.heartbeat.worker, $0.id) < ($1.heartbeat.worker, $1.id) }
    }

    /// The processes to which this one keeps a connection. Two drivers have nothing to exchange.
    package var partners: [(id: RunID, heartbeat: ProcessHeartbeat)] {
        responders.filter {
            $0.heartbeat.build == own.build && !($0.heartbeat.isDriver && own.isDriver)
        }
    }

    /// The executors that can run lanes: each is connected with this driver and with all the
    /// others. Those with the most missing connections are left out first, and then the newest.
    package var executors: [LaneLayout.Process] {
        let candidates = partners
        var views = [id: Dictionary(peers.map { ($0.id, $0) }) { $1 }]
        for (process, heartbeat) in candidates {
            views[process] = Dictionary(heartbeat.peers.map { ($0.id, $0) }) { $1 }
        }
        func reaches(_ sender: RunID, _ receiver: RunID) -> Bool {
            let number = views[sender]?[receiver]?.outgoing
            return number != nil && number == views[receiver]?[sender]?.incoming
        }
        var chosen = candidates.filter { reaches(id, $0.id) && reaches($0.id, id) }
        while true {
            let ranks = chosen.map { one in
                let missing = chosen.count {
                    $0.id != one.id && !(reaches(one.id, $0.id) && reaches($0.id, one.id))
                }
                return (missing, entries[one.id]?.since ?? 0, one.id)
            }
            guard let worst = ranks.max(by: <), worst.0 > 0 else { break }
            chosen.removeAll { $0.id == worst.2 }
        }
        return chosen.map { LaneLayout.Process(id: $0, worker: $1.worker, name: $1.name) }
    }

    /// The executors of the same program that have another version of Millrace or Python.
    package var refusals: [ProcessHeartbeat] {
        responders.map(\.heartbeat).filter {
            !$0.isDriver && $0.build != own.build && $0.build.bundle == own.build.bundle
        }
    }

    /// The pairs of live processes that have been unable to connect for a while.
    package var blocked: [(from: ProcessHeartbeat, to: ProcessHeartbeat, cause: String)] {
        ([(own, peers)] + partners.map { ($0.heartbeat, $0.heartbeat.peers) }).flatMap {
            sender, peers in
            peers.compactMap { peer in
                guard let cause = peer.failure, let receiver = peer.id == id ? own : self[peer.id]
                else { return nil }
                return (sender, receiver, cause)
            }
        }
    }

    /// The most records that a live process has dropped. All read the same ones.
    package var droppedCount: Int {
        responders.reduce(own.dropped) { max($0, $1.heartbeat.dropped) }
    }

    /// The bytes that the live processes have sent to each other.
    package var sentBytes: Int {
        (peers + partners.flatMap(\.heartbeat.peers)).reduce(0) { $0 + Int($1.sent) }
    }

    private var peers: [ProcessHeartbeat.Peer] {
        entries.sorted { $0.key < $1.key }.map { process, entry in
            let link = links[process] ?? Link()
            // A process that has died is removed before its failure is announced.
            let isLasting = clock - (link.failure?.since ?? clock) > Self.timeoutTicks + 2
            return ProcessHeartbeat.Peer(
                id: process, sent: link.sentBytes, since: entry.since, outgoing: link.outgoing,
                incoming: link.incoming, failure: isLasting ? link.failure?.cause : nil)
        }
    }

    package mutating func makeHeartbeat(isTick: Bool) -> ProcessHeartbeat {
        // Heartbeats that wait for a leader arrive together, and must count as one tick.
        if isTick { own.tick = clock + 1 }
        own.peers = peers
        wantsHeartbeat = false
        return own
    }

    /// - Returns: the processes whose attempts must end, each with the cause.
    package mutating func note(_ heartbeat: ProcessHeartbeat, from sender: RunID) -> [(
        RunID, String
    )] {
        let subject = "the process on worker \(heartbeat.worker)"
        guard sender != id else { return advance(to: heartbeat.tick) }
        guard !heartbeat.isLeaving else {
            remove(sender)
            return [(sender, "\(subject) has stopped")]
        }
        let earlier = entries[sender]?.heartbeat
        entries[sender] = Entry(
            heartbeat: heartbeat, heardAt: clock, since: entries[sender]?.since ?? clock)
        if earlier == nil { wantsHeartbeat = true }
        // A driver that wakes must learn that its attempts are gone.
        guard own.isDriver, let known = earlier?.peers.first(where: { $0.id == id }),
            known.since != heartbeat.peers.first(where: { $0.id == id })?.since
        else { return [] }
        return [(sender, "\(subject) has timed out waiting for the driver")]
    }

    private mutating func advance(to tick: Int64) -> [(RunID, String)] {
        clock = max(clock, tick)
        let silent = entries.filter { clock - $0.value.heardAt > Self.timeoutTicks }
        return silent.sorted { $0.key < $1.key }.map { process, entry in
            remove(process)
            return (process, "the process on worker \(entry.heartbeat.worker) does not respond")
        }
    }

    private mutating func remove(_ process: RunID) {
        entries[process] = nil
        links[process]?.failure = nil
    }
}
