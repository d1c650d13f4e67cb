import MillraceNet
import Server
import Settings
import Testing

/// How a node divides its file descriptors.
struct DescriptorBudgetTests {
    private static let budget = DescriptorBudget(limit: 20_000, shards: 1, httpConnections: 256)

    /// A node's pools, addressed by listener name.
    private struct Node {
        let settings: NodeSettings
        let pools: ConnectionPools
        let address: IPAddress

        init(listeners names: [String], _ more: [String] = []) throws {
            let listeners = names.enumerated().map { "\($1)://127.0.0.1:\(9092 + $0)" }
            var overrides = [
                "node.id=1", "log.dirs=/unused", "listeners=\(listeners.joined(separator: ","))",
                "listener.security.protocol.map="
                    + names.map { "\($0):PLAINTEXT" }.joined(separator: ","),
                "inter.broker.listener.name=\(names[0])",
            ]
            if names.contains("CONTROLLER") {
                overrides.append("controller.listener.names=CONTROLLER")
            }
            settings = try NodeSettings(ServerConfig(overrides: overrides + more))
            pools = ConnectionPools(settings, budget: budget)
            address = try #require(IPAddress("127.0.0.1"))
        }

        func quota(_ name: String) throws -> ConnectionQuota {
            pools.pool(of: try #require(settings.listeners.first { $0.name == name })).quota
        }

        /// Connects until the listener refuses, and returns the number of new connections.
        func flood(_ name: String) throws -> Int {
            let quota = try quota(name)
            return (0...20_000).first { _ in quota.admit(address) != nil } ?? .max
        }

        func close(_ count: Int, on name: String) throws {
            let quota = try quota(name)
            for _ in 0..<count { quota.release(address) }
        }
    }

    @Test(arguments: [1024, 4096, 20_000, 65_536, 1_048_576], [1, 2, 8])
    func sharesFitIntoTheLimit(limit: Int, shards: Int) {
        let http = min(256, limit / 32)
        let budget = DescriptorBudget(limit: limit, shards: shards, httpConnections: http)
        #expect(budget.logFilesPerShard * 5 / 4 * shards + budget.connections + http + 128 <= limit)
        #expect(budget.logFilesPerShard >= 64)
        #expect(budget.reservedPerGroup > 0 && 3 * budget.reservedPerGroup < budget.connections)
    }

    @Test func singleListenerGetsAllConnections() throws {
        #expect(try Node(listeners: ["PLAINTEXT"]).flood("PLAINTEXT") == 12_470)
    }

    @Test(arguments: ["PLAINTEXT", "EXTERNAL"])
    func eitherClientListenerCanUseTheSpareConnections(name: String) throws {
        let node = try Node(listeners: ["PLAINTEXT", "EXTERNAL"])
        #expect(try node.flood(name) == 12_158)
        #expect(try node.flood(name == "EXTERNAL" ? "PLAINTEXT" : "EXTERNAL") == 312)
    }

    @Test func clientFloodLeavesTheReservesOfBrokersAndControllers() throws {
        let node = try Node(listeners: ["PLAINTEXT", "EXTERNAL", "CONTROLLER"])
        #expect(try node.flood("EXTERNAL") == 11_846)
        #expect(try node.quota("EXTERNAL").admit(node.address) == .descriptors(11_846))
        #expect(try node.flood("PLAINTEXT") == 312)
        #expect(try node.flood("CONTROLLER") == 312)

        // Clients cannot take a reserved connection that a peer has closed.
        try node.close(10, on: "CONTROLLER")
        #expect(try node.flood("EXTERNAL") == 0)
        #expect(try node.flood("CONTROLLER") == 10)

        // Any pool can take a spare connection that a client has closed.
        try node.close(100, on: "EXTERNAL")
        #expect(try node.flood("PLAINTEXT") == 100)
        #expect(try node.flood("EXTERNAL") == 0)
    }

    @Test func listenersForNodesTakeAtMostAQuarter() throws {
        let node = try Node(listeners: ["INTERNAL", "EXTERNAL", "CONTROLLER"])
        #expect(try node.flood("INTERNAL") == 3117)
        #expect(try node.flood("EXTERNAL") == 9353)
    }

    @Test func refusalAtMaxConnectionsTakesNoSpareConnection() throws {
        let node = try Node(listeners: ["PLAINTEXT", "EXTERNAL"], ["max.connections=7000"])
        #expect(try node.flood("EXTERNAL") == 7000)
        #expect(try node.quota("EXTERNAL").admit(node.address) == .total(7000))
        #expect(try node.flood("PLAINTEXT") == 5470)
    }
}
