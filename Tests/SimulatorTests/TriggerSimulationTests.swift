import Simulator
import TestSupport
import Testing

/// `TriggerDriver` and `DrivenLanes` in a simulated cluster with faults. A seed has `seed % 4 + 1`
/// lanes, and an external sink unless it is a multiple of 3.
@Suite struct TriggerSimulationTests {
    @Test(arguments: Cases.divided(1...12 as ClosedRange<UInt64>, quick: 3))
    func triggersEqualALoopOverTheirInput(seed: UInt64) throws {
        // A host's crash can stop the input for the producer's request timeout of 30 s.
        let summary = try Simulation(seed: seed, hasTriggers: true).run(seconds: 45)
        #expect(summary.violation == nil, "\(summary)")
        #expect(summary.commits > 5 && summary.read > 50, "\(summary)")
    }

    @Test func seedWithTriggersIsDeterministicAndHasFaults() throws {
        let runs = try (0..<2).map { _ in
            try Simulation(seed: 7, nodes: 1, hasTriggers: true).run(seconds: 30)
        }
        #expect(runs[0].hash == runs[1].hash && runs[0].triggers == runs[1].triggers)
        let counts = try #require(runs[0].triggers)
        #expect(runs[0].violation == nil, "\(runs[0])")
        #expect(counts.spills > 0 && counts.continuedCopies > 0, "\(counts)")
        #expect(counts.repeatedSinkCalls > 0, "\(counts)")
    }

    @Test(arguments: TriggerBug.allCases.filter { !$0.needsExecutors })
    func injectedTriggerBugIsDetected(bug: TriggerBug) throws {
        // Wrong state reaches the sink before it reaches the output.
        var rules = ["a repeated sink call has the same rows"]
        if bug != .skipPlan { rules.append("a trigger equals a loop over its input") }
        for seed in 1...40 as ClosedRange<UInt64> {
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
