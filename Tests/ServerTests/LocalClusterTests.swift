import Deployment
import Foundation
import MillraceBase
import Server
import Settings
import Storage
import TestSupport
import Testing

/// The files of a local cluster, before anything is started.
struct LocalClusterTests {
    private let folder = FileManager.default.temporaryDirectory.appending(
        path: "millrace-local-\(UUID().uuidString)")

    private func make(
        nodes: Int, tls: Bool = false, config: [(key: String, value: String)] = []
    ) throws -> (nodes: [NodeSettings], found: LocalCluster.Description) {
        _ = try LocalCluster.make(directory: folder.path, nodes: nodes, tls: tls, config: config)
        let found = try LocalCluster(existing: folder.path).describe()
        return (
            try found.nodes.map {
                try SettingsLoader.load(path: $0.configFile, environment: [:], overrides: [])
            }, found
        )
    }

    @Test func threeNodesFormOneClusterOfVotersAndReplicas() throws {
        defer { try? FileManager.default.removeItem(at: folder) }
        let (nodes, found) = try make(nodes: 3)
        #expect(found.nodes.map(\.id) == [1, 2, 3])
        #expect(nodes.map(\.rack) == ["r1", "r2", "r3"])
        #expect(nodes.allSatisfy { $0.roles == [.broker, .controller] && !$0.isSole })
        #expect(Set(found.nodes.flatMap(\.ports)).count == 9, "all ports are different")
        let controllers = nodes.flatMap { node in
            node.listeners.filter(\.isController).map {
                NodeSettings.Address(host: $0.host, port: $0.port)
            }
        }
        #expect(nodes.allSatisfy { $0.quorum.bootstrap == controllers })
        #expect(nodes.allSatisfy { $0.replicationFactorDefault == 3 })
        #expect(nodes.allSatisfy { $0.config.int("min.insync.replicas") == 2 })
        #expect(found.plaintext == found.nodes.compactMap(\.plaintext).joined(separator: ","))
        // What this version does not use of the settings is that of transactions alone.
        let unused = "this version: transaction.state.log.min.isr, transaction.state.log.repl"
        #expect(nodes.flatMap(\.warnings).allSatisfy { $0.contains(unused) })
        let files = PosixFileSystem()
        let identities = try nodes.map {
            try LogDirectory.identity($0.metadataDirectory, fileSystem: files)
        }
        #expect(Set(identities.map { $0?.clusterID }) == [nodes[0].clusterID])
        #expect(Set(identities.map { $0?.directoryID }).count == 3)
        for node in nodes {
            let name = "__cluster_metadata-0/00000000000000000000-0000000000.checkpoint"
            #expect(try files.contents("\(node.metadataDirectory)/\(name)") != nil)
        }
    }

    @Test(arguments: [(2, 2), (4, 3), (5, 5), (6, 5)])
    func theFirstNodesAreControllers(nodes: Int, controllers: Int) throws {
        defer { try? FileManager.default.removeItem(at: folder) }
        let made = try make(nodes: nodes).nodes
        #expect(
            made.map { $0.roles.contains(.controller) }
                == (1...nodes).map { $0 <= controllers })
        #expect(made.allSatisfy { $0.roles.contains(.broker) })
        #expect(made.allSatisfy { $0.quorum.bootstrap.count == controllers })
    }

    @Test func aClusterWithTLSTrustsOnlyItsOwn() throws {
        defer { try? FileManager.default.removeItem(at: folder) }
        let (nodes, found) = try make(nodes: 4, tls: true)
        for node in nodes {
            #expect(node.interBroker?.listener == "INTERNAL")
            #expect(node.interBroker?.tls?.clientAuthentication == .required)
            #expect(node.controller?.tls?.clientAuthentication == .required)
            #expect(node.controller?.tls?.authorities == .file(try #require(found.ca)))
            let clients = node.listeners.first { $0.name == "SSL" }
            #expect(clients?.tls?.clientAuthentication == TLSSettings.ClientAuthentication.none)
            #expect(found.tls?.contains(":\(clients?.port ?? 0)") == true)
        }
    }

    @Test func oneNodeIsAsItEverWas() throws {
        defer { try? FileManager.default.removeItem(at: folder) }
        let (nodes, found) = try make(nodes: 1, config: [("node.id", "0")])
        let node = try #require(nodes.first)
        #expect(found.nodes.map(\.id) == [0], "the id is the settings' own")
        #expect(node.isSole && node.listeners.count == 1 && node.controller == nil)
        #expect(!FileManager.default.fileExists(atPath: node.metadataDirectory))
    }

    @Test func whatIsRefusedLeavesNothingBehind() throws {
        defer { try? FileManager.default.removeItem(at: folder) }
        for config in [("node.id", "0"), ("num.partitons", "3"), ("num.partitions", "x")] {
            #expect(throws: CommandError.self) { try make(nodes: 3, tls: true, config: [config]) }
            let left = try? FileManager.default.contentsOfDirectory(atPath: folder.path)
            #expect((left ?? []).isEmpty)
        }
    }

    @Test func eachHostOfANewClusterGetsWhatItNeeds() throws {
        defer { try? FileManager.default.removeItem(at: folder) }
        let hosts = ["a", "b", "c", "d"].map {
            ClusterFolders.Host(name: $0, rack: "r", inside: "\($0).lan", outside: "\($0).net")
        }
        let made = try ClusterFolders(hosts: hosts, port: 9092, dataDirectory: "/data")
            .write(to: folder.path)
        for (index, host) in hosts.enumerated() {
            let path = "\(made)/\(host.name)"
            let node = try SettingsLoader.load(
                path: "\(path)/server.properties", environment: [:], overrides: [])
            #expect(node.nodeID == NodeID(Int32(index + 1)))
            #expect(node.roles.contains(.controller) == (index < 3))
            #expect(node.listeners.first?.advertisedHost == "\(host.name).net")
            #expect(
                node.quorum.bootstrap.map(\.description)
                    == ["a", "b", "c"].map { "\($0).lan:9094" })
            let script = try #require(SystemFiles.text(of: "\(path)/install.sh"))
            #expect(script.contains("--standalone --joining 2,3\n") == (index == 0))
            #expect(!script.contains("storage format") || index == 0, "one founds, the rest joins")
            #expect(
                script.contains("\nReadWritePaths=\"/data\"\nEND\n"), "the unit must let it write")
            #expect(FileManager.default.fileExists(atPath: "\(path)/node.key"))
        }
        let readme = try #require(SystemFiles.text(of: "\(made)/README.txt"))
        #expect(readme.contains("open to anyone who can reach it"))
        #expect(throws: CommandError.self) {
            try ClusterFolders(hosts: hosts + hosts, port: 9092, dataDirectory: "/data")
        }
    }
}
