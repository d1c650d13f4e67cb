import Foundation
import Server
import Settings
import TestSupport
import Testing

/// Settings files from Kafka 2, 3 and 4: removed settings, config providers and feature levels.
final class KafkaFilesTests {
    private static let classes = "org.apache.kafka.common.config.provider"
    private let folder: String

    init() throws { folder = try Program.temporaryFolder("kafka-files").path }
    deinit { try? FileManager.default.removeItem(atPath: folder) }

    private func write(_ text: String, to name: String) throws {
        let url = URL(filePath: "\(folder)/\(name)")
        try FileManager.default.createDirectory(
            at: url.deletingLastPathComponent(), withIntermediateDirectories: true)
        try Data(text.utf8).write(to: url)
    }

    private func load(_ text: String, _ environment: [String: String] = [:]) throws -> NodeSettings
    {
        try write("node.id=1\n\(text)\nlog.dir=\(folder)/data", to: "f")
        return try SettingsLoader.load(path: "\(folder)/f", environment: environment, overrides: [])
    }

    private func refusal(_ text: String, _ environment: [String: String] = [:]) -> String {
        do { _ = try load(text, environment) } catch { return "\(error)" }
        return "accepted"
    }

    @Test(arguments: [
        ("zookeeper.connect=127.0.0.1:2181", "millrace cluster init"),
        ("zookeeper.connect=127.0.0.1:2181", "controller.quorum.bootstrap.servers"),
        ("port=9092", "listeners="), ("advertised.host.name=a", "advertised.listeners="),
        ("log.message.timestamp.difference.max.ms=5", "log.message.timestamp.after.max.ms"),
        ("delegation.token.master.key=hunter2", "delegation.token.secret.key"),
    ])
    func aRemovedSettingIsRefusedWithItsReplacement(line: String, replacement: String) {
        let message = refusal(line)
        #expect(message.contains(replacement) && !message.contains("hunter"), "\(message)")
    }

    @Test(arguments: [
        "zookeeper.session.timeout.ms=6000", "log.message.format.version=3.5",
        "inter.broker.protocol.version=2.8", "zookeeper.ssl.keystore.password=hunter2",
        "log.message.timestamp.difference.max.ms=9223372036854775807",
    ])
    func aHarmlessRemovedSettingIsNamedInAWarning(line: String) throws {
        let warnings = try load(line).warnings
        #expect(warnings.count == 1)
        #expect(warnings.allSatisfy { $0.contains(line.prefix { $0 != "=" }) })
        #expect(!warnings.joined().contains("hunter"))
    }

    @Test func superUsersWithoutAnAuthorizerAreRefusedWithTheFix() {
        #expect(refusal("super.users=User:admin").hasSuffix("StandardAuthorizer"))
    }

    @Test func removedSettingsAreNotAlsoCurrentOnes() {
        #expect(RemovedKeys.names.filter { ConfigTable.broker[$0] != nil } == [])
    }

    @Test func oneRunReportsEveryProblem() {
        let lines = [
            "port=1", "num.partitions=x", "log.retenton.ms=1", "listeners=9092", "log.dirs=~/k",
            "controller.quorum.voters=a:1",
        ]
        let items = refusal(lines.joined(separator: "\n")).split(separator: "\n")
        #expect(items.first == "the settings have 6 problems:" && items.count == 7, "\(items)")
        #expect(!refusal("node.id=x").contains("missing"))
        let flood = refusal(String(repeating: "a.b=1\n", count: 200))
        #expect(flood.hasPrefix("the settings have more than 50 problems"))
    }

    @Test func noLineOfAWrappedSecretIsQuoted() {
        let message = refusal("ssl.key.password=a\nhunter two\nhunter three\n")
        #expect(message.contains("2 problems") && !message.contains("hunter"), "\(message)")
    }

    @Test func aNodeWithoutQuorumSettingsWarns() throws {
        #expect(try load("").ownClusterWarning?.contains("a cluster of its own") == true)
        #expect(try load("controller.quorum.voters=1@a:1").ownClusterWarning == nil)
    }

    @Test func providersSupplyValues() throws {
        try write("\u{FEFF}count = 7\r\n", to: "secrets/values")
        try write("hunter2\r\n", to: "secrets/password")
        let text = """
            config.providers=env,f,dir
            config.providers.f.class=\(Self.classes).FileConfigProvider
            config.providers.f.param.allowed.paths=\(folder)/secrets
            config.providers.env.param.allowlist.pattern=^R.*
            num.partitions=${f:\(folder)/secrets/values:count}
            ssl.key.password=${dir:\(folder)/secrets:password}
            broker.rack=${env:REGION}-${env:ROW}
            """
        let settings = try load(text, ["REGION": "eu", "ROW": "${env:REGION}"])
        #expect(settings.partitionsDefault == 7 && settings.rack == "eu-${env:REGION}")
        #expect(settings.config.text("ssl.key.password") == "hunter2")
    }

    @Test(arguments: [
        ("${env:OTHER}", "allowlist.pattern"), ("${env:PW_UNSET}", "is not set"),
        ("${file:DIR/in/../out:a}", "allowed.paths"), ("${file:DIR/in/link:a}", "allowed.paths"),
        ("${file:DIR/inner/x:a}", "allowed.paths"), ("${file:DIR/in/x:b}", "no such key"),
        ("${dir:DIR/in:../out}", "DIRECTORY:FILE"), ("${vault:a:b}", "Java providers"),
        ("${hunter:2}", "config.providers lacks"),
    ])
    func anUnresolvedPlaceholderIsRefused(placeholder: String, cause: String) throws {
        for name in ["in/x", "inner/x", "out"] { try write("a=hunter2", to: name) }
        try FileManager.default.createSymbolicLink(
            atPath: "\(folder)/in/link", withDestinationPath: "\(folder)/out")
        let text = """
            config.providers=env,file,dir,vault
            config.providers.env.param.allowlist.pattern=PW.*
            config.providers.file.param.allowed.paths=DIR/in
            config.providers.vault.class=com.example.Vault
            config.providers.vault.param.token=hunter2
            ssl.key.password=\(placeholder)
            """
        let message = refusal(text.replacing("DIR", with: folder), ["OTHER": "hunter2"])
        #expect(message.contains(cause) && message.contains("placeholder"), "\(message)")
        #expect(!message.contains("hunter"))
    }

    @Test(arguments: ["num.partitions", "listeners", "inter.broker.listener.name"])
    func aProvidedValueIsNotQuoted(key: String) {
        let message = refusal("config.providers=env\n\(key)=${env:PW}", ["PW": "hunter2"])
        #expect(message.contains("${env:PW}") && !message.contains("hunter"), "\(message)")
    }

    @Test func aDirectoryNamedByAPlaceholderIsNotOrphaned() throws {
        try write("", to: "${env:D}/meta.properties")
        let text = "config.providers=env\nlog.dirs=\(folder)/${env:D}"
        #expect(refusal(text, ["D": "other"]).contains("rename it to the path"))
        #expect(refusal("config.providers=env\nbroker.rack=${env:R}", [:]).contains("${env:R}"))

        let undeclared = try load("ssl.key.password=${env:PW}", ["PW": "a"])
        #expect(undeclared.config.text("ssl.key.password") == "${env:PW}")
        #expect(undeclared.warnings.contains { $0.contains("config.providers is not set") })
    }

    @Test func aReleaseVersionSelectsFeatureLevels() throws {
        #expect(try InitialFeatures(release: "4.3.1", features: []).reduced == [])
        let features = try InitialFeatures(release: "4.0-IV1", features: [("group.version", "0")])
        #expect(features.levels["metadata.version"] == 23 && features.reduced.count == 4)
        for release in ["2.8", "3.3-IV0", "4.4", ""] {
            #expect(throws: CommandError.self) {
                try InitialFeatures(release: release, features: [])
            }
        }
        for feature in [("streams.version", "1"), ("group.version", "2"), ("a", "1")] {
            #expect(throws: CommandError.self) {
                try InitialFeatures(release: nil, features: [feature])
            }
        }
    }
}
