import MillraceStreamCore
import Simulator
import TestSupport
import Testing

/// `CommitMachine` and `DrivenLanes` in a simulated cluster with faults. A seed has `seed % 4 + 1`
/// lanes, and an external sink unless it is a multiple of 3. If `seed % 7` is 5, ids expire.
@Suite struct TriggerSimulationTests {
    @Test(arguments: Cases.divided(1...6 as ClosedRange<UInt64>, quick: 3))
    func triggersEqualALoopOverTheirInput(seed: UInt64) throws {
        // A host's crash can stop the input for the producer's request timeout of 30 s.
        let summary = try Simulation(seed: seed, hasTriggers: true).run(seconds: 45)
        #expect(summary.violation == nil, "\(summary)")
        #expect(summary.commits > 5 && summary.read > 50, "\(summary)")
    }

    @Test func seedWithTriggersIsDeterministicAndHasFaults() throws {
        let runs = try (0..<2).map { _ in
            try Simulation(seed: 11, nodes: 1, hasTriggers: true).run(seconds: 30)
        }
        #expect(runs[0].hash == runs[1].hash && runs[0].triggers == runs[1].triggers)
        let counts = try #require(runs[0].triggers)
        #expect(runs[0].violation == nil, "\(runs[0])")
        #expect(counts.spills > 0 && counts.continuedCopies > 0, "\(counts)")
        #expect(counts.repeatedSinkCalls > 0, "\(counts)")
    }

    @Test(arguments: Cases.divided([(1025, true), (1040, false)], quick: 1))
    func flippedBitsOfOneReplicaDoNotReachTheQuery(seed: UInt64, hasExecutors: Bool) throws {
        let summary = try Simulation(
            seed: seed, hasTriggers: true, hasExecutors: hasExecutors, storageFaults: .flippedBits
        ).run(seconds: 60)
        #expect(summary.violation == nil && summary.commits > 5, "\(summary)")
    }

    /// Those that a replaced run breaks by a commit.
    static let rulesOfOwnership = [
        "a replaced run does not commit", "each trigger is committed once",
        "a repeated sink call has the same rows",
    ]

    @Test func ownerContinuesAfterItsIDHasExpired() throws {
        let renewing = try stride(from: 5 as UInt64, to: 200, by: 7).first { seed in
            let summary = try Simulation(seed: seed, nodes: 1, hasTriggers: true).run(seconds: 60)
            #expect(summary.violation == nil, "\(summary)")
            return try #require(summary.triggers).renewedIDs > 0
        }
        #expect(renewing != nil)
    }

    /// A commit writes to each leader, adds the partitions of several leaders, and ends.
    /// The sink of seed 1 needs a stored plan, and that of seed 8 stages files.
    /// With executors, the driver writes both before and after them.
    @Test(arguments: [(3, 1, 1, 2), (39, 3, 1, 5), (1, 1, 2, 4), (8, 1, 1, 4)])
    func smallTriggerNeedsFewRequests(seed: Int, nodes: Int, transactions: Int, requests: Int)
        throws
    {
        func run(_ round: Int) throws -> Simulation.Summary {
            // These seeds have the same lanes, sink and most frequent fault.
            try Simulation(
                seed: UInt64(seed + 840 * round), nodes: nodes, hasTriggers: true,
                hasExecutors: seed == 8
            ).run(seconds: nodes == 1 ? 24 : 60)
        }
        var summary = try run(0)
        for round in 1..<10
        where summary.violation == nil && summary.triggers?.smallTriggers.count ?? 0 < 5 {
            summary = try run(round)
        }
        let costs = try #require(summary.triggers).smallTriggers
        try #require(summary.violation == nil && costs.count >= 5, "\(summary)")

        // A few triggers also refresh metadata, or recover from the last fault.
        let cheap = costs.count { $0.transactions == transactions && $0.requests <= requests }
        #expect(cheap * 4 >= costs.count * 3, "\(costs)")
    }

    @Test(arguments: TriggerBug.allCases.filter { !$0.needsExecutors })
    func injectedTriggerBugIsDetected(bug: TriggerBug) throws {
        // Wrong state reaches the sink before it reaches the output.
        var rules = ["a repeated sink call has the same rows"]
        if bug != .skipPlan { rules.append("a trigger equals a loop over its input") }
        if bug == .renewExpiredID { rules = Self.rulesOfOwnership }
        for seed in 1...40 as ClosedRange<UInt64> where bug != .renewExpiredID || seed % 7 == 5 {
            let simulation = try Simulation(
                seed: seed, nodes: 1, hasTriggers: true, triggerBug: bug)
            guard let violation = simulation.run(seconds: 60).violation else { continue }
            #expect(rules.contains(violation.rule), "seed \(seed): \(violation)")
            return
        }
        Issue.record("\(bug) was not detected")
    }

    @Test(.soak)
    func soakTriggerSeeds() async throws {
        try await Soak.rounds("triggers in virtual time", from: 1_000) { seed in
            let summary = try Simulation(seed: UInt64(seed), hasTriggers: true).run(seconds: 60)
            #expect(summary.violation == nil, "\(summary)")
        }
    }
}
