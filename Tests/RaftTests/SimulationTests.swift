import MillraceBase
import Raft
import TestSupport
import Testing

@Suite struct SimulationTests {
    /// Runs a whole quorum from a seed: faults, healing, and then it must serve.
    private static func run(
        _ seed: Int, seconds: Int64, mutation: Mutation? = nil, isWired: Bool = false,
        isStatic: Bool = false
    ) throws(Violation) {
        var simulation = Simulation(seed: UInt64(seed), mutation: mutation) {
            $0.isStatic = isStatic
        }
        simulation.isWired = isWired
        try simulation.judge(faultsFor: seconds * 1000 * Simulation.ms)
    }

    /// Every fifth run goes through the bytes of Kafka's requests.
    @Test func aQuorumLosesNothingAndServesAgainOnceItsFaultsAreOver() {
        for seed in Cases.divided(1...15, quick: 10) {
            do throws(Violation) {
                try Self.run(seed, seconds: 30, isWired: seed % 5 == 0)
            } catch {
                Issue.record("seed \(seed): \(error)")
            }
        }
    }

    /// `controller.quorum.voters`, as many clusters have it.
    @Test func soDoesAQuorumOfStaticVoters() {
        for seed in Cases.divided(1...6, quick: 4) {
            do throws(Violation) {
                try Self.run(seed, seconds: 30, isStatic: true)
            } catch {
                Issue.record("seed \(seed): \(error)")
            }
        }
    }

    /// A rule that is broken on purpose is noticed, or the runs above prove nothing. Each begins at
    /// a seed that is known to find it.
    @Test(.enabled(if: !isDebug, "a minute without the optimiser"), arguments: Mutation.allCases)
    func aBrokenRuleIsNoticed(mutation: Mutation) {
        let known: [Mutation: Int] = [
            .votesTwice: 6, .votesForShorterLog: 6, .countsOldVotes: 11, .preVotesWhileHeard: 16,
            .standsWithoutPreVote: 2, .completesByOffsetAlone: 6, .staysWithoutMajority: 12,
            .staysWithHangingDisk: 59, .cutsToHighWatermark: 6, .servesDivergedLogs: 5,
            .changesVotersTogether: 12, .changesVotersEarly: 108, .appliesVotersWhenCommitted: 2,
            .removedNeverStands: 5,
        ]
        let first = known[mutation] ?? 1
        let isFound = (first..<first + 200).contains { seed in
            do throws(Violation) {
                try Self.run(seed, seconds: 30, mutation: mutation)
                return false
            } catch {
                return true
            }
        }
        #expect(isFound, "\(mutation) goes unnoticed")
    }

    @Test(.soak)
    func soakQuorum() async throws {
        try await Soak.rounds("quorum", from: 1_000_000) { seed in
            try Self.run(seed, seconds: 60, isWired: seed % 10 == 0, isStatic: seed % 4 == 1)
        }
    }
}
