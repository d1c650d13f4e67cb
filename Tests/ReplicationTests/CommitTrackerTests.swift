import MillraceBase
import Replication
import Testing

/// Histories in which a simpler tracker commits what a member of the ISR does not have.
struct CommitTrackerTests {
    private let a = NodeID(1)
    private let b = NodeID(2)
    private let c = NodeID(3)
    private let now = Instant.zero

    private func tracker(end: Int64, mark: Int64, isr: [NodeID]) -> CommitTracker {
        let limits = CommitTracker.Limits(lagMax: .seconds(30), repeatAfter: .seconds(1))
        var tracker = CommitTracker(
            own: ISRMember(node: a, brokerEpoch: 10), end: Offset(end), termStart: Offset(end),
            highWatermark: Offset(mark), replicas: [a, b, c], isr: [a] + isr, partitionEpoch: 5,
            inSyncMin: 2, limits: limits, at: now)
        tracker.note(b, brokerEpoch: 11)
        tracker.note(c, brokerEpoch: 12)
        return tracker
    }

    /// c asks to join; the controller grants it and the answer is lost; the repeated question is
    /// refused, since the partition epoch moved on.
    @Test func refusalAfterALostAnswerIsNoRefusal() {
        var tracker = tracker(end: 10, mark: 10, isr: [b])
        var effects: [CommitTracker.Effect] = []
        tracker.step(.fetched(by: b, brokerEpoch: 11, end: Offset(10)), at: now, into: &effects)
        tracker.step(.fetched(by: c, brokerEpoch: 12, end: Offset(10)), at: now, into: &effects)
        tracker.step(.appended(end: Offset(11)), at: now, into: &effects)
        tracker.step(.fetched(by: b, brokerEpoch: 11, end: Offset(11)), at: now, into: &effects)
        #expect(tracker.highWatermark == Offset(10), "held for c until the metadata settles it")
        tracker.step(.isrChanged(to: [a, b], partitionEpoch: 6), at: now, into: &effects)
        #expect(tracker.highWatermark == Offset(11))
    }

    @Test(arguments: [false, true])
    func markWaitsBrieflyForTheSyncOfAFollowerThatCanThenJoin(syncs: Bool) {
        var tracker = tracker(end: 10, mark: 10, isr: [b])
        var effects: [CommitTracker.Effect] = []
        tracker.step(.fetched(by: c, brokerEpoch: 12, end: Offset(8)), at: now, into: &effects)
        tracker.step(.written(by: c, end: Offset(10)), at: now, into: &effects)
        tracker.step(.appended(end: Offset(11)), at: now, into: &effects)
        tracker.step(.fetched(by: b, brokerEpoch: 11, end: Offset(11)), at: now, into: &effects)
        #expect(effects.isEmpty)

        guard syncs else {
            tracker.step(.tick, at: now + .seconds(1), into: &effects)
            return #expect(effects == [.advanceHighWatermark(to: Offset(11))])
        }
        tracker.step(.fetched(by: c, brokerEpoch: 12, end: Offset(10)), at: now, into: &effects)
        let members = zip([a, b, c], Int64(10)...).map { ISRMember(node: $0, brokerEpoch: $1) }
        #expect(effects == [.proposeISR(ISRProposal(members: members, partitionEpoch: 5))])
    }

    @Test func followerWhoseSyncsAlwaysTrailStaysInSync() {
        var tracker = tracker(end: 10, mark: 10, isr: [b])
        var effects: [CommitTracker.Effect] = []
        for second in Int64(1)...100 {
            let time = now + .seconds(second)
            tracker.step(.appended(end: Offset(10 + second)), at: time, into: &effects)
            tracker.step(
                .fetched(by: b, brokerEpoch: 11, end: Offset(7 + second)), at: time, into: &effects)
            tracker.step(.tick, at: time, into: &effects)
        }
        #expect(!effects.contains { if case .proposeISR = $0 { true } else { false } })
    }

    @Test(arguments: [([3], false), ([2, 3], true), ([1, 3], true), ([], true)])
    func fullFollowerJoinsOnlyIfItIsNeeded(full: [Int], joins: Bool) {
        var tracker = tracker(end: 10, mark: 10, isr: [b])
        tracker.fullBrokers = Set(full.map { NodeID(Int32($0)) })

        var effects: [CommitTracker.Effect] = []
        tracker.step(.fetched(by: c, brokerEpoch: 12, end: Offset(10)), at: now, into: &effects)
        #expect(effects.count == (joins ? 1 : 0))
    }

    @Test func refusalByAKafkaControllerReleasesTheMark() throws {
        var tracker = tracker(end: 10, mark: 10, isr: [b])
        var effects: [CommitTracker.Effect] = []
        tracker.step(.fetched(by: c, brokerEpoch: 12, end: Offset(10)), at: now, into: &effects)
        guard case .proposeISR(let proposal) = try #require(effects.last) else {
            Issue.record("c was not proposed")
            return
        }
        tracker.step(.appended(end: Offset(11)), at: now, into: &effects)
        tracker.step(.fetched(by: b, brokerEpoch: 11, end: Offset(11)), at: now, into: &effects)
        let earlier = ISRProposal(members: proposal.members, partitionEpoch: 4)
        tracker.step(.declined(earlier), at: now, into: &effects)
        #expect(tracker.highWatermark == Offset(10))
        tracker.step(.declined(proposal), at: now, into: &effects)
        #expect(tracker.highWatermark == Offset(11) && tracker.inSyncCount == 2)
    }

    /// b's host dies with the last records; what its last life asked is read after the new life's
    /// first fetch.
    @Test func fetchOfAnEarlierLifeDoesNotCount() {
        var tracker = tracker(end: 10, mark: 8, isr: [b])
        var effects: [CommitTracker.Effect] = []
        tracker.step(.fetched(by: b, brokerEpoch: 21, end: Offset(8)), at: now, into: &effects)
        tracker.step(.fetched(by: b, brokerEpoch: 11, end: Offset(10)), at: now, into: &effects)
        #expect(tracker.highWatermark == Offset(8))
    }

    /// A connection that was given up can be read after the one that took its place.
    @Test func fetchThatComesLateTakesNothingBack() {
        var tracker = tracker(end: 10, mark: 8, isr: [b, c])
        var effects: [CommitTracker.Effect] = []
        tracker.step(.fetched(by: b, brokerEpoch: 11, end: Offset(10)), at: now, into: &effects)
        tracker.step(.fetched(by: b, brokerEpoch: 11, end: Offset(8)), at: now, into: &effects)
        tracker.step(.fetched(by: c, brokerEpoch: 12, end: Offset(10)), at: now, into: &effects)
        #expect(tracker.highWatermark == Offset(10))
    }

    /// min.insync.replicas may change within a term.
    @Test func higherMinimumHoldsTheMark() {
        var tracker = tracker(end: 10, mark: 10, isr: [b])
        var effects: [CommitTracker.Effect] = []
        tracker.step(.fetched(by: b, brokerEpoch: 11, end: Offset(10)), at: now, into: &effects)
        tracker.step(.minimumChanged(3), at: now, into: &effects)
        tracker.step(.appended(end: Offset(11)), at: now, into: &effects)
        tracker.step(.fetched(by: b, brokerEpoch: 11, end: Offset(11)), at: now, into: &effects)
        #expect(tracker.highWatermark == Offset(10))
    }

    /// Silence says nothing: the same is asked again.
    @Test func openQuestionIsAskedAgainUntilThePartitionEpochMoves() {
        var tracker = tracker(end: 10, mark: 10, isr: [b])
        var effects: [CommitTracker.Effect] = []
        tracker.step(.fetched(by: c, brokerEpoch: 12, end: Offset(10)), at: now, into: &effects)
        tracker.step(.tick, at: now + .milliseconds(900), into: &effects)
        #expect(effects.count == 1)
        tracker.step(.tick, at: now + .seconds(1), into: &effects)
        #expect(effects.count == 2 && effects.first == effects.last)
        tracker.step(
            .isrChanged(to: [a, b, c], partitionEpoch: 6), at: now + .seconds(1), into: &effects)
        tracker.step(.tick, at: now + .seconds(3), into: &effects)
        #expect(effects.count == 2 && tracker.inSyncCount == 3)
    }

    /// In its new life c may have less than its fetches said: the controller would refuse it.
    @Test func replicaJoinsOnlyInTheLifeThatTheMetadataKnows() {
        var tracker = tracker(end: 10, mark: 10, isr: [b])
        var effects: [CommitTracker.Effect] = []
        tracker.note(c, brokerEpoch: nil)
        tracker.step(.fetched(by: c, brokerEpoch: 12, end: Offset(10)), at: now, into: &effects)
        tracker.note(c, brokerEpoch: 22)
        tracker.step(.fetched(by: c, brokerEpoch: 12, end: Offset(10)), at: now, into: &effects)
        #expect(effects.isEmpty)
        tracker.step(.fetched(by: c, brokerEpoch: 22, end: Offset(10)), at: now, into: &effects)
        #expect(effects.count == 1)
    }
}
