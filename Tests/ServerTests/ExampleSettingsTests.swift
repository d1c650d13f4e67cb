import Deployment
import Foundation
import Settings
import TestSupport
import Testing

import Server

/// The examples of deploy/config.
struct ExampleSettingsTests {
    @Test func packagedSingleNodeFileLoadsWithoutWarnings() throws {
        let path = Program.root.appending(path: "deploy/config/server.properties").path
        let settings = try SettingsLoader.load(path: path, environment: [:], overrides: [])
        #expect(settings.isSole && settings.warnings == [])
    }

    @Test func aClusterIsSetUpThereAsInitSetsItUp() throws {
        let folder = try Program.temporaryFolder("example")
        defer { try? FileManager.default.removeItem(at: folder) }
        let hosts = ["a", "b", "c"].map {
            ClusterFolders.Host(name: $0, rack: "a", inside: $0, outside: $0)
        }
        let made = try ClusterFolders(hosts: hosts, port: 9092, dataDirectory: "/data")
            .write(to: folder.path)
        func settings(_ path: String) throws -> ServerConfig {
            try SettingsLoader.load(path: path, environment: [:], overrides: []).config
        }
        let example = try settings(
            Program.root.appending(path: "deploy/config/cluster.properties").path)
        let own = try settings("\(made)/a/server.properties")
        // What is one cluster's alone.
        let names = Set(own.explicit.keys).subtracting(
            ["millrace.cluster.id", "millrace.storage.format"])
        #expect(Set(example.explicit.keys) == names)
        let common =
            ClusterDefaults.secured + ClusterDefaults.sessions
            + ClusterDefaults.replication(nodes: 3)
        for (key, value) in common where !key.hasPrefix("listener.name.") {
            #expect(example.explicit[key]?.text == value, "\(key)")
        }
        #expect(example.ofListeners == own.ofListeners)
    }
}
