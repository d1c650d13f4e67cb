import Foundation
import MillraceBase
import MillraceNet
import Server
import Settings
import Storage
import Testing

/// Asks for the versions of each API, and counts the answers.
private final class Caller: ConnectionHandler {
    private(set) var answers = 0
    private(set) var isRefused = false

    func opened(_ connection: Connection) {
        connection.send([0, 0, 0, 10, 0, 18, 0, 0, 0, 0, 0, 1, 0xFF, 0xFF])
    }

    func received(_ frame: UnsafeMutableRawBufferPointer, on connection: Connection) {
        answers += 1
    }

    func closed(_ connection: Connection, reason: CloseReason) { isRefused = true }
}

/// A node as it starts, in this process.
struct StartTests {
    private let folder = FileManager.default.temporaryDirectory.appending(
        path: "millrace-start-\(UUID().uuidString)"
    ).path

    private func settings(_ more: [String] = []) throws -> NodeSettings {
        try NodeSettings(
            ServerConfig(
                overrides: [
                    "node.id=1", "log.dirs=\(folder)", "listeners=PLAINTEXT://127.0.0.1:0",
                    "millrace.http.listener=",
                ] + more))
    }

    /// Else the next start would tell the others that records may be lost.
    @Test func aStartThatIsRefusedLeavesTheMarkOfACleanStop() throws {
        defer { try? FileManager.default.removeItem(atPath: folder) }
        _ = try StorageCommand.format(settings())
        try LogDirectory.open(folder, fileSystem: PosixFileSystem(), nodeID: NodeID(1))
            .close(brokerEpoch: 7)
        let taken = try ListeningSocket(name: "A", host: "127.0.0.1", port: 0)
        let place = "127.0.0.1:\(taken.address.port)"
        let cases = [
            (["listeners=PLAINTEXT://\(place)"], place),
            (["millrace.http.listener=\(place)"], place),
            (
                [
                    "listeners=SSL://127.0.0.1:0", "ssl.keystore.type=PEM",
                    "ssl.keystore.location=\(folder)/none.pem",
                ], "none.pem"
            ),
            (["log.dirs=\(folder),\(folder)-2"], "lists 2 directories"),
        ]
        for (more, reason) in cases {
            let settings = try settings(more)
            do throws(CommandError) {
                _ = try NodeProcess(settings, sink: LogSink { _ in })
                Issue.record("started with \(more)")
            } catch {
                #expect(error.description.contains(reason))
            }
            let mark = "\(folder)/\(LogDirectory.cleanMark)"
            #expect(FileManager.default.fileExists(atPath: mark), "\(more)")
        }
    }

    @Test func aDirectoryThatHasBegunWasNotStopped() throws {
        let files = MemoryFileSystem()
        _ = try StorageCommand.format(settings(), fileSystem: files)
        func open(begins: Bool) throws(StorageError) -> LogDirectory {
            try LogDirectory.open(folder, fileSystem: files, nodeID: NodeID(1), begins: begins)
        }
        try open(begins: true).close(brokerEpoch: 7)
        var wereClean: [Bool] = []
        for _ in 0..<2 { wereClean.append(try open(begins: false).wasStoppedCleanly) }
        try open(begins: false).begin()
        wereClean.append(try open(begins: false).wasStoppedCleanly)
        #expect(wereClean == [true, true, false])
    }

    @Test func limitsForClientsDoNotKeepNodesOut() throws {
        defer { try? FileManager.default.removeItem(atPath: folder) }
        let settings = try settings([
            "listeners=PLAINTEXT://127.0.0.1:0,CONTROLLER://127.0.0.1:0",
            "controller.listener.names=CONTROLLER", "max.connections.per.ip=1",
            "millrace.storage.format=true",
        ])
        let node = try NodeProcess(settings, sink: LogSink { _ in })
        defer { _ = node.stop() }
        let listener = try #require(node.listeners.first { $0.name == "CONTROLLER" })
        let loop = try EventLoop(waker: Waker())
        let caller = Caller()
        for _ in 0..<3 {
            _ = loop.connect(
                toHost: "127.0.0.1", port: listener.port, settings: ConnectionSettings(),
                timeout: .seconds(10), handler: caller)
        }
        let end = ContinuousClock.now + .seconds(20)
        while caller.answers < 3, !caller.isRefused, ContinuousClock.now < end { loop.turn() }
        #expect(caller.answers == 3 && !caller.isRefused)
    }
}
