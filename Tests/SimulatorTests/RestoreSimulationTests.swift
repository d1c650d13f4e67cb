import Broker
import Simulator
import TestSupport
import Testing

/// Controllers that are restored from a backup while other nodes keep newer metadata.
@Suite struct RestoreSimulationTests {
    @Test(arguments: Cases.divided([43, 72, 86, 127] + Array(1...3) as [UInt64], quick: 4))
    func nodesConvergeAndKeepEveryLog(seed: UInt64) throws {
        let summary = try RestoreSimulation(seed: seed).run()
        #expect(summary.violation == nil, "\(summary)")
    }

    @Test func trustingEpochsAndOffsetsIsDetected() throws {
        let rules = try #require(BrokenRules("node.trustEpochs"))
        let seed = try (1...40 as ClosedRange<UInt64>).first {
            try RestoreSimulation(seed: $0, breaking: rules).run().violation != nil
        }
        #expect(seed != nil)
    }

    @Test(.soak)
    func soakControllerRestores() async throws {
        try await Soak.rounds("controller restores in virtual time", from: 1_000) { seed in
            let summary = try RestoreSimulation(seed: UInt64(seed)).run()
            #expect(summary.violation == nil, "\(summary)")
        }
    }
}
