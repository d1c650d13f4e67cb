import MillraceStreamCore
import Simulator
import TestSupport
import Testing

/// A query in a driver and executors. A seed has `seed % 4 + 3` lanes, and an external sink unless
/// it is a multiple of 3. `seed % 5` chooses its most frequent fault.
@Suite struct SpreadSimulationTests {
    private func run(
        _ seed: UInt64, nodes: Int?, seconds: Int, bug: TriggerBug? = nil
    ) throws -> Simulation.Summary {
        try Simulation(
            seed: seed, nodes: nodes, hasTriggers: true, hasExecutors: true, triggerBug: bug
        ).run(seconds: seconds)
    }

    @Test(arguments: Cases.divided([6, 1, 2, 3, 64, 5] as [UInt64], quick: 1))
    func sharedTransactionsAreExactOnThreeNodes(seed: UInt64) throws {
        let summary = try run(seed, nodes: 3, seconds: 40)
        #expect(summary.violation == nil, "\(summary)")
        #expect(try #require(summary.triggers).sharedCommits > 3, "\(summary)")
    }

    @Test func seedWithExecutorsIsDeterministicAndHasFaults() throws {
        let runs = try (0..<2).map { _ in try run(19, nodes: 1, seconds: 30) }
        #expect(runs[0].hash == runs[1].hash && runs[0].triggers == runs[1].triggers)
        let counts = try #require(runs[0].triggers)
        #expect(counts.executorFiles > 0, "\(counts)")
        #expect(runs[0].violation == nil, "\(runs[0])")
        #expect(counts.attempts > 1 && counts.continuedCopies > 0, "\(counts)")
    }

    /// Each bug with the first seed to try.
    private static let bugs: [(TriggerBug, UInt64)] = [
        (.untaggedBlocks, 11), (.reuseEpoch, 4), (.keepLanes, 4), (.skipAcknowledgement, 4),
        (.skipPlan, 13), (.planEarly, 2), (.replaceFiles, 13), (.storeEarly, 4),
        (.ownersByWorker, 2), (.twoWriters, 3), (.skipChanges, 4), (.renewExpiredID, 12),
        (.resumeConnection, 5), (.skipStored, 13), (.executorPublishes, 13),
    ]

    private func rules(for bug: TriggerBug) -> [String] {
        let wrongRows = [
            "a repeated sink call has the same rows", "a trigger equals a loop over its input",
            "each trigger is committed once",
        ]
        switch bug {
        case .skipPlan, .planEarly: return [wrongRows[0]]
        case .replaceFiles, .skipStored, .executorPublishes:
            return ["visible files keep their rows", "visible files have the rows of each trigger"]
        case .renewExpiredID: return TriggerSimulationTests.rulesOfOwnership
        case .ownersByWorker: return ["a query processes all its input"]
        case .resumeConnection: return wrongRows + ["a query processes all its input"]
        // A broker rejects the second writer's batch, unless both have as many records.
        case .twoWriters:
            return wrongRows + [
                "a shared transaction can be committed", "a query processes all its input",
            ]
        default: return wrongRows
        }
    }

    @Test(arguments: Cases.divided(bugs, quick: 9))
    func injectedBugIsDetected(bug: TriggerBug, firstSeed: UInt64) throws {
        // These seeds have the same kind of sink and the same most frequent fault.
        for seed in stride(from: firstSeed, to: 450, by: 15) {
            let summary = try run(
                seed, nodes: 1, seconds: bug == .ownersByWorker ? 24 : 60, bug: bug)
            guard let violation = summary.violation else { continue }
            #expect(rules(for: bug).contains(violation.rule), "seed \(seed): \(violation)")
            return
        }
        Issue.record("\(bug) was not detected")
    }

    @Test func everyBugIsInjected() {
        #expect(Set(Self.bugs.map(\.0)) == Set(TriggerBug.allCases))
    }

    @Test(.soak)
    func soakSeedsWithExecutors() async throws {
        try await Soak.rounds("triggers with executors in virtual time", from: 1_000) { seed in
            let summary = try run(UInt64(seed), nodes: nil, seconds: 60)
            #expect(summary.violation == nil, "\(summary)")
        }
    }
}
