import Broker
import MillraceBase
import Simulator
import TestSupport
import Testing

/// Whole clusters in virtual time, with their faults.
@Suite struct SimulationTests {
    @Test func aSoleNodeServesItsClients() throws {
        let summary = try Simulation(seed: 1, nodes: 1).run(seconds: 20)
        #expect(summary.violation == nil, "\(summary)")
        #expect(summary.acknowledged > 100 && summary.read > 100)
    }

    @Test func whatASeedDoesItDoesAgain() throws {
        let first = try Simulation(seed: 2, nodes: 3).run(seconds: 5)
        let second = try Simulation(seed: 2, nodes: 3).run(seconds: 5)
        #expect(first.hash == second.hash && first.events == second.events)
    }

    /// Seeds that once broke a rule, and some more.
    @Test(arguments: Cases.divided([10, 42, 66, 105, 109] + Array(1...3) as [UInt64], quick: 5))
    func clustersKeepTheirPromises(seed: UInt64) throws {
        let summary = try Simulation(seed: seed).run(seconds: 20)
        #expect(summary.violation == nil, "\(summary)")
    }

    @Test(
        .slow,
        arguments: [7] as [UInt64])
    func slowCaseMoreTransactionSeeds(seed: UInt64) throws {
        try keepTransactions(seed: seed, seconds: 30)
    }

    /// Seeds that needed longer: a replica that counted as whole though damaged records had been
    /// cut off, one that was never trusted again, records of a deleted topic in the next one of its
    /// name; two that needed other clients: an operator who gives up a lost disk, a group that
    /// reads all of its partitions; a job that a damaged disk stopped for ever; a damaged batch
    /// that took committed ones with it when its log was cut; a node that was taken for its own
    /// copy; an operator who takes out a voter while another is still leaving; and a broker whose
    /// many lives ended before they served.
    @Test(
        .slow,
        arguments: [69, 116, 141, 1089, 1109, 20261, 20404, 50233, 520001, 640369] as [UInt64])
    func slowCaseClusterRegressionSeeds(seed: UInt64) throws {
        let summary = try Simulation(seed: seed).run(seconds: 60)
        #expect(summary.violation == nil, "\(summary)")
    }

    /// Its lanes die at any step, freeze, and are run twice at a time. Seeds 18 and 38 add keyed
    /// state and a join; seeds 28 and 128 add supersteps. Seeds 2 and 38 use `--interval auto`.
    @Test(arguments: Cases.divided([38, 28, 1, 2, 18, 128] as [UInt64], quick: 2))
    func aJobCountsEachRecordOnce(seed: UInt64) throws {
        let summary = try Simulation(seed: seed, runsJob: true).run(seconds: 60)
        #expect(summary.violation == nil, "\(summary)")
    }

    /// What the rules are for: without one a promise is broken, and that is noticed soon.
    @Test(arguments: [
        "controller.keepEligible", "controller.electAnybody", "replicas.admitFenced",
        "replicas.truncateToHighWatermark", "node.coordinateEarly",
    ])
    func aBrokenRuleIsNoticed(rule: String) throws {
        try notice(rule, from: Self.noticedFrom[rule] ?? 1, within: 15)
    }

    /// Near a seed that notices them: the first few do not.
    private static let noticedFrom: [String: UInt64] = [
        "controller.admitFenced": 20, "controller.compareLastEpochOnly": 22,
        "controller.declineIsFinal": 23, "controller.electAnybody": 3,
        "controller.ignoreBrokerEpochs": 53, "controller.ignorePartitionEpoch": 21,
        "controller.keepAfterLoss": 8, "controller.registrationFirst": 6,
        "journal.trustUnsynced": 6, "node.coordinateEarly": 6, "node.deliverGivenUp": 101,
        "node.openEarly": 22, "node.trustOldMetadata": 1245, "replicas.acknowledgeUnsynced": 2,
        "replicas.countEarlierLives": 17, "replicas.dropDeletionsAlone": 3,
        "replicas.exposeOwnEnd": 6, "replicas.exposeUnsynced": 2, "replicas.ignoreBrokerEpochs": 6,
        "replicas.joinBelowEpochStart": 6, "replicas.joinersDoNotHold": 3,
        "replicas.keepCompactedHoles": 8, "replicas.keepProducersOfCut": 57,
        "replicas.listUnproved": 6, "replicas.reportUnsynced": 8, "replicas.skipVerification": 6,
        "replicas.unknownProducerAtAnySequence": 15, "transactions.admitUnverified": 13,
        "transactions.answerUndecided": 50, "transactions.forgetRefused": 3,
        "transactions.markUndecided": 24, "transactions.refuseUnconfirmed": 254,
        "transactions.takeLateMarkers": 357, "transactions.tellUnproved": 45,
        "transactions.trustOvertaken": 1100,
    ]

    /// Checks all injected bugs but three. An appended response of an earlier epoch harms no whole
    /// cluster, whose fetchers forget what they asked (`RandomHistoryTests`), an end that comes
    /// again takes hundreds of seeds (`TransactionParticipantTests`), and so does a truncation
    /// that is not journaled (`JournalTests`). The quorum's rules have a simulator of their own.
    /// `SpreadSimulationTests` runs the query that trigger bugs need.
    @Test(.slow)
    func slowCaseBrokenRules() throws {
        // Other tests of this target detect those after the first four.
        let unnoticed =
            [
                "replicas.appendStaleAnswers", "transactions.endNextOffsets", "node.trustEpochs",
                "journal.omitCuts",
                "controller.keepEligible", "controller.electAnybody", "replicas.admitFenced",
                "replicas.truncateToHighWatermark", "node.coordinateEarly",
                "transactions.forgetPrepared", "transactions.exposeOpen",
                "transactions.admitUnverified", "transactions.refuseUnconfirmed",
                "replicas.dropUncovered", "groups.assignUnreleased", "groups.confirmUnsaved",
            ] + Self.storageRules.keys
        for rule in BrokenRules.names
        where !["quorum.", "triggers."].contains(where: rule.hasPrefix) && !unnoticed.contains(rule)
        {
            try notice(rule, from: Self.noticedFrom[rule] ?? 1, within: 100)
        }
    }

    /// Clients write transactions, some of them too late, and logs are cleaned all the time.
    @Test(arguments: Cases.divided([1, 4] as [UInt64], quick: 1))
    func transactionsKeepTheirPromises(seed: UInt64) throws {
        try keepTransactions(seed: seed, seconds: 30)
    }

    /// Seeds that needed longer: a commit marker that came again committed the offsets of the next
    /// transaction, a coordinator that was cut off told offsets that were no longer the last, a
    /// replica that was away brought back what had been deleted, a marker that a broken link
    /// delivered late ended the next transaction, a coordinator waited for a fenced leader, and
    /// what was written behind a batch that a full disk cut short was taken for damage.
    @Test(
        .slow,
        arguments: [22, 1003, 1031, 1064, 1072, 720393] as [UInt64])
    func slowCaseTransactionRegressionSeeds(seed: UInt64) throws {
        try keepTransactions(seed: seed, seconds: 60)
    }

    private func keepTransactions(seed: UInt64, seconds: Int) throws {
        let summary = try Simulation(seed: seed, hasTransactions: true).run(seconds: seconds)
        #expect(summary.violation == nil, "\(summary)")
        #expect(summary.commits > 10 && summary.read > 10, "\(summary)")
    }

    @Test(arguments: [
        "transactions.forgetPrepared", "transactions.exposeOpen", "transactions.admitUnverified",
        "transactions.refuseUnconfirmed",
    ])
    func aBrokenRuleOfTransactionsIsNoticed(rule: String) throws {
        try notice(rule, from: Self.noticedFrom[rule] ?? 1, within: 25)
    }

    /// Injected bugs that only storage faults expose.
    private static let storageRules: [String: StorageFaults] = [
        "replicas.acknowledgeUnsynced": .powerCuts, "replicas.trustBootID": .lostWrites,
        "replicas.keepCompactedHoles": .lostWrites, "replicas.reportUnsynced": .powerCuts,
        "replicas.exposeUnsynced": .powerCuts, "journal.reuseUnsynced": .powerCuts,
        "journal.skipReplay": .powerCuts, "replicas.skipVerification": .flippedBits,
        "journal.trustUnsynced": .lostWrites, "controller.ignoreBrokerEpochs": .lostWrites,
    ]

    @Test(arguments: storageRules.keys.sorted())
    func injectedStorageBugIsDetected(rule: String) throws {
        try notice(rule, from: Self.noticedFrom[rule] ?? 1, within: 25)
    }

    @Test(arguments: StorageFaults.allCases, [false, true])
    func storageFaultsLoseNothing(faults: StorageFaults, hasTransactions: Bool) throws {
        for seed in Cases.divided(1...2 as ClosedRange<UInt64>, quick: 1) {
            let summary = try Simulation(
                seed: seed, hasTransactions: hasTransactions, storageFaults: faults
            ).run(seconds: 60)
            #expect(summary.violation == nil && summary.read > 10, "\(summary)")
        }
    }

    @Test(.soak)
    func soakStorageFaults() async throws {
        try await Soak.rounds("storage faults in virtual time", from: 1_000) { seed in
            let summary = try Simulation(
                seed: UInt64(seed), hasTransactions: seed % 4 >= 2,
                storageFaults: StorageFaults.allCases[seed % StorageFaults.allCases.count]
            ).run(seconds: 60)
            #expect(summary.violation == nil, "\(summary)")
        }
    }

    @Test(arguments: Cases.divided([3, 1] as [UInt64], quick: 1))
    func reassignmentsLoseNothing(seed: UInt64) throws {
        let summary = try Simulation(
            seed: seed, nodes: 5, hasTransactions: seed > 2, reassigns: true
        ).run(seconds: 30)
        #expect(summary.violation == nil, "\(summary)")
        #expect(summary.moves > 0 && summary.abandonedMoves > 0 && summary.read > 10, "\(summary)")
    }

    /// A broker gets a partition back, is killed, and then has the only copy of another partition.
    @Test func returningPartitionKeepsItsBrokerEligible() throws {
        let summary = try Simulation(seed: 1007, hasTransactions: true, reassigns: true)
            .run(seconds: 60)
        #expect(summary.violation == nil, "\(summary)")
    }

    @Test(.soak)
    func soakReassignments() async throws {
        try await Soak.rounds("reassignments in virtual time", from: 1_000) { seed in
            let summary = try Simulation(
                seed: UInt64(seed), hasTransactions: seed % 4 >= 2, reassigns: true
            ).run(seconds: 60)
            #expect(summary.violation == nil, "\(summary)")
        }
    }

    private func notice(_ rule: String, from first: UInt64 = 1, within seeds: UInt64) throws {
        let rules = try #require(BrokenRules(rule))
        let ofTransactions = [
            "replicas.cleanUndecided", "replicas.dropDeletionsAlone", "node.deliverGivenUp",
            "node.trustOldMetadata", "replicas.keepCompactedHoles", "replicas.exposeAborted",
        ]
        let hasTransactions = rule.hasPrefix("transactions.") || ofTransactions.contains(rule)
        let storageFaults = Self.storageRules[rule]
        // These bugs need a long isolation or a late message, which every 16th seed makes frequent.
        let rare = [
            "node.trustOldMetadata", "node.deliverGivenUp", "transactions.takeLateMarkers",
            "transactions.trustOvertaken",
        ]
        let step: UInt64 = rare.contains(rule) ? 16 : 1
        for seed in (0..<seeds).map({ first + $0 * step }) {
            let summary = try Simulation(
                seed: seed, hasTransactions: hasTransactions, storageFaults: storageFaults,
                tiers: rule == "replicas.dropUncovered",
                hasConsumerGroup: rule.hasPrefix("groups."),
                hasShareGroup: rule == "groups.confirmUnsaved", breaking: rules
            ).run(seconds: 60)
            guard summary.violation != nil else { continue }
            if seed != first { print("To save time, put \"\(rule)\": \(seed) in noticedFrom.") }
            return
        }
        Issue.record("\(rule) goes unnoticed")
    }

    @Test(.soak)
    func soakTransactions() async throws {
        try await Soak.rounds("transactions in virtual time", from: 1_000) { seed in
            let summary = try Simulation(seed: UInt64(seed), hasTransactions: true).run(seconds: 60)
            #expect(summary.violation == nil, "\(summary)")
        }
    }

    @Test(.soak)
    func soakSeeds() async throws {
        try await Soak.rounds("clusters in virtual time", from: 1_000) { seed in
            let summary = try Simulation(seed: UInt64(seed)).run(seconds: 60)
            #expect(summary.violation == nil, "\(summary)")
        }
    }
}
