import Deployment
import Foundation
import MillraceBase
import MillraceNet
import TestSupport
import Testing
import Workers

final class PoolKeyTests {
    private let folder: URL

    init() throws { folder = try Program.temporaryFolder("pool-key") }

    deinit { try? FileManager.default.removeItem(at: folder) }

    private func text(_ path: String) throws -> String {
        try String(contentsOf: folder.appending(path: path), encoding: .utf8)
    }

    @discardableResult
    private func write(_ text: String, to name: String = "key", mode: Int = 0o600) throws -> String
    {
        let path = folder.appending(path: name).path
        try Data(text.utf8).write(to: URL(filePath: path))
        try FileManager.default.setAttributes([.posixPermissions: mode], ofItemAtPath: path)
        return path
    }

    /// The expected value is from `openssl dgst -sha256 -hmac`.
    @Test func jobKeyIsTheHMACOfItsName() throws {
        let path = try write(String(repeating: "k", count: 32) + "\r\n")
        let key = try PoolKey(path: path, jobUser: nil).key(ofJob: "app")
        #expect(
            key.hexText == "2564e24d4f8aa21dd6a93ee828ae00389d0232c88c4fd31ba432a8640e449403")
    }

    @Test func missingShortOrExposedKeyIsRefused() throws {
        func problem(_ path: String, user: UInt32 = 54321) -> String {
            do { _ = try PoolKey(path: path, jobUser: (user, 54321)) } catch { return "\(error)" }
            return ""
        }
        let secret = String(repeating: "s", count: 32)
        #expect(problem(try write(secret)) == "")
        #expect(problem(try write(secret), user: geteuid()).contains("jobs can read"))
        #expect(problem(try write(secret, mode: 0o644)).contains("chmod 600"))
        #expect(problem(try write("hunter2")).contains("32 to 4096 characters"))
        #expect(!problem(try write("hunter2")).contains("hunter2"))
        #expect(problem(folder.path + "/absent").contains("millrace cluster pool-key"))
    }

    @Test func existingClusterGetsOneKeyAndKeepsIt() throws {
        _ = try ClusterFolders(
            hosts: [.init(name: "a", rack: "a", inside: "a.lan", outside: "a.lan")],
            workers: ["v", "w"].map { .init(name: $0, address: "\($0).lan") }, port: 9092,
            dataDirectory: "/data"
        ).write(to: folder.path)
        let first = try text("v/pool.key")
        let script = try text("v/install.sh")
        let settings = try text("v/worker.properties")
        #expect(try text("w/pool.key") == first)
        #expect(settings.hasSuffix("millrace.worker.pool.key.file=/etc/millrace/pool.key\n"))
        _ = try PoolKey(path: folder.path + "/v/pool.key", jobUser: (54321, 54321))

        // Version 0.3 wrote neither the key, nor its setting, nor the lines that install it.
        try FileManager.default.removeItem(at: folder.appending(path: "v/pool.key"))
        try write(
            settings.replacing(/millrace.worker.pool.*\n/, with: ""), to: "v/worker.properties")
        try write(script.replacing(/(?s)if \[ -e pool.key.*?\nfi\n/, with: ""), to: "v/install.sh")
        #expect(try PoolKeyFiles.share(in: folder.path).changedFiles.count == 3)
        #expect(try text("v/pool.key") == first && text("v/install.sh") == script)
        #expect(try text("v/worker.properties") == settings)
        #expect(try PoolKeyFiles.share(in: folder.path).changedFiles.isEmpty)

        try PoolKeyFiles.share(in: folder.path, rotates: true)
        #expect(try text("v/pool.key") != first && text("v/pool.key") == text("w/pool.key"))
    }
}
