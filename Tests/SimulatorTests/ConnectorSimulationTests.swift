import Simulator
import TestSupport
import Testing

/// The connector state machines in a simulated cluster with faults.
@Suite struct ConnectorSimulationTests {
    @Test(arguments: Cases.divided(1...3 as ClosedRange<UInt64>, quick: 2))
    func connectorsKeepTheirGuarantees(seed: UInt64) throws {
        let summary = try Simulation(seed: seed, hasConnectors: true).run(seconds: 40)
        #expect(summary.violation == nil, "\(summary)")
        #expect(summary.read > 500 && summary.deadLetters > 50, "\(summary)")
    }

    @Test func seedWithConnectorsIsDeterministic() throws {
        let hashes = try (0..<2).map { _ in
            try Simulation(seed: 2, nodes: 1, hasConnectors: true).run(seconds: 10).hash
        }
        #expect(hashes[0] == hashes[1])
    }

    @Test(arguments: [
        (ConnectorBug.unconditionalWrite, "a sink stores each row once"),
        (.uncommittedRanges, "a retry has the same range"),
    ])
    func injectedConnectorBugIsDetected(bug: ConnectorBug, rule: String) throws {
        for seed in 1...40 as ClosedRange<UInt64> {
            let simulation = try Simulation(
                seed: seed, nodes: 1, hasConnectors: true, connectorBug: bug)
            guard let violation = simulation.run(seconds: 60).violation else { continue }
            #expect(violation.rule == rule, "seed \(seed): \(violation)")
            return
        }
        Issue.record("\(bug) was not detected")
    }

    @Test(.soak)
    func soakConnectorSeeds() async throws {
        try await Soak.rounds("connectors in virtual time", from: 1_000) { seed in
            let summary = try Simulation(seed: UInt64(seed), hasConnectors: true).run(seconds: 60)
            #expect(summary.violation == nil, "\(summary)")
        }
    }
}
