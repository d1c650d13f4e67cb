import Broker
import Simulator
import TestSupport
import Testing

/// Share groups (KIP-932) in simulated clusters with faults.
@Suite struct ShareGroupSimulationTests {
    @Test(arguments: Cases.divided([1, 2] as [UInt64], quick: 1))
    func everyRecordIsFinishedOnce(seed: UInt64) throws {
        let summary = try Simulation(seed: seed, hasShareGroup: true).run(seconds: 30)
        #expect(summary.violation == nil && summary.sharedRecords > 100, "\(summary)")
    }

    @Test func confirmingBeforeTheStateIsStoredIsDetected() throws {
        let rules = try #require(BrokenRules("groups.confirmUnsaved"))
        let detectingSeed = try (6...30).first { seed in
            let simulation = try Simulation(
                seed: UInt64(seed), hasShareGroup: true, breaking: rules)
            return simulation.run(seconds: 30).violation?.rule
                == "an accepted record is not delivered again"
        }
        #expect(detectingSeed != nil)
    }

    @Test(.soak)
    func soakShareGroups() async throws {
        try await Soak.rounds("share groups in virtual time", from: 1_000) { seed in
            let simulation = try Simulation(
                seed: UInt64(seed), reassigns: seed % 7 == 0, hasShareGroup: true)
            let summary = simulation.run(seconds: 60)
            #expect(summary.violation == nil, "\(summary)")
        }
    }
}
