internal import MillraceStreams

/// Detects that all lanes have stopped reading their sources and have processed everything that
/// they sent each other.
///
/// A lane without further input is in round 0. It enters the next round after a batch in which it
/// knew that all lanes had reached its own, so each round flushes one more stage. Nothing is
/// stored: a message names the runs of its sender and its receiver, and a restarted lane starts
/// again.
struct DrainBarrier {
    static let name = "/drain"

    private struct Peer {
        /// Identifies the peer's current run; 0 if unknown.
        var run: Int64 = 0
        /// Its round, or -1 if it has not confirmed one to this run.
        var round: Int64 = -1
        /// The last message that it was sent.
        var told: [Int64] = []
    }

    private let lane: Int32
    private let run: Int64
    /// Each stage takes one round for its elements and one for equal watermarks. The lanes of
    /// an iterating operator can become busy and finish in different rounds, which adds three.
    private let lastRound: Int64
    private var peers: [Int32: Peer]
    private var round: Int64 = -1

    init(_ scope: LaneScope, iterations: Int, run: UInt64) {
        lane = scope.lane
        self.run = Int64(bitPattern: run | 1)
        lastRound = Int64(2 * scope.plan.stages.count + 3 * iterations)
        peers = Dictionary(uniqueKeysWithValues: scope.otherLanes.map { ($0, Peer()) })
    }

    var isComplete: Bool { round == lastRound }

    /// Applies a peer's message: its run, the run of this lane that it knows, and its round.
    mutating func note(from lane: Int64, _ message: Bytes) {
        var reader = StoreKeyReader(message)
        let sender = reader.number()
        let known = reader.number()
        let round = reader.number()
        guard let lane = Int32(exactly: lane), !reader.isTruncated else { return }
        peers[lane]?.run = sender
        peers[lane]?.round = known == run ? min(round, lastRound) : -1
    }

    private func nextRound(isQuiet: Bool) -> Int64 {
        let slowest = peers.values.reduce(round) { min($0, $1.round) }
        return isQuiet ? min(slowest + 1, lastRound) : min(round, slowest + 1)
    }

    /// Whether a batch would change the round or send a message.
    func needsBatch(isQuiet: Bool) -> Bool {
        nextRound(isQuiet: isQuiet) != round
            || peers.values.contains { $0.told != message(for: $0) }
    }

    private func message(for peer: Peer) -> [Int64] { [run, peer.run, round] }

    /// Call it at the end of each batch.
    /// - Parameter isQuiet: the sources are exhausted and no operator has work left.
    mutating func flush(isQuiet: Bool, into control: ControlRecords) {
        round = nextRound(isQuiet: isQuiet)
        let key = LaneKey(kind: .time, name: Self.name, slice: Int64(lane)).bytes()
        for (other, peer) in peers.sorted(by: { $0.key < $1.key })
        where peer.told != message(for: peer) {
            let value = StoreKey()
            let numbers = message(for: peer)
            for number in numbers { value.append(number: number) }
            control.send(key, withExtendedLifetime(value) { Array(value.bytes) }, to: other)
            peers[other]?.told = numbers
        }
    }
}
