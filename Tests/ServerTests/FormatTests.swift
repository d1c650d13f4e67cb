import Broker
import BrokerProtocol
import MillraceBase
import MillraceProtocol
import MillraceRecords
import Raft
import Server
import Settings
import Storage
import Testing

/// A first format that is broken off: the next one finishes it.
struct FormatTests {
    /// Two directories to format, with the metadata log in the second.
    private func settings() throws -> NodeSettings {
        try NodeSettings(
            try ServerConfig(
                file: nil, environment: [:],
                overrides: [
                    "process.roles=broker,controller", "node.id=1", "log.dirs=/data/a,/data/b",
                    "metadata.log.dir=/data/b", "listeners=PLAINTEXT://127.0.0.1:0",
                ]))
    }

    private func identities(_ files: MemoryFileSystem) throws -> [DirectoryIdentity?] {
        try ["/data/a", "/data/b"].map { try LogDirectory.identity($0, fileSystem: files) }
    }

    /// Formats after `prepare` has made the file system fail; the disk loses what was not synced.
    private func breakOff(
        seed: UInt64, _ prepare: (MemoryFileSystem) -> Void
    ) throws -> (files: MemoryFileSystem, isWhole: Bool) {
        let files = MemoryFileSystem()
        let settings = try settings()
        prepare(files)
        var isWhole = false
        do throws(CommandError) {
            _ = try StorageCommand.format(settings, fileSystem: files)
            isWhole = true
        } catch {}
        files.heal()
        var generator = SeededGenerator(seed: seed)
        files.crash(using: &generator)
        return (files, isWhole)
    }

    @Test(arguments: [MemoryFileSystem.Operation.open, .write, .sync, .rename])
    func aFormatThatIsBrokenOffAnywhereIsFinishedByTheNextStart(
        _ operation: MemoryFileSystem.Operation
    ) throws {
        var broken = 0
        for step in 0..<40 {
            for seed in 0..<8 as Range<UInt64> {
                let (files, isWhole) = try breakOff(seed: seed) {
                    $0.fail(operation, code: 5, after: step, lasting: true)
                }
                broken += isWhole ? 0 : 1
                let before = try identities(files)
                #expect(!isWhole || !before.contains(nil), "a format that was reported stays")
                try StorageCommand.formatIfEmpty(try settings(), fileSystem: files)
                let after = try identities(files)
                #expect(!after.contains(nil), "\(operation) \(step), seed \(seed)")
                #expect(Set(after.map { $0?.clusterID }).count == 1, "one cluster")
                for (old, new) in zip(before, after) where old != nil { #expect(old == new) }
                let bootstrap = try files.contents("/data/b/bootstrap.checkpoint")
                #expect(bootstrap?.isEmpty == false, "features are there once the identity is")
            }
        }
        #expect(broken >= 16, "the faults hit the format")
    }

    @Test func aDirectoryWithRecordsBesideAnEmptyOneIsLeftAlone() throws {
        let files = MemoryFileSystem()
        _ = try StorageCommand.format(try settings(), fileSystem: files)
        try files.createDirectory("/data/a/orders-0")
        try files.removeTree("/data/b")
        try StorageCommand.formatIfEmpty(try settings(), fileSystem: files)
        #expect(try identities(files)[1] == nil, "a disk that is not mounted is not formatted")
    }
}

/// What a format tells a directory of the cluster's voters.
struct FormatVotersTests {
    private let files = MemoryFileSystem()
    private let directory = Uuid(high: 5, low: 6)

    private func settings(_ more: String...) throws -> NodeSettings {
        try NodeSettings(
            try ServerConfig(
                overrides: [
                    "node.id=1", "log.dirs=/d", "controller.listener.names=CONTROLLER",
                    "listeners=PLAINTEXT://127.0.0.1:1,CONTROLLER://127.0.0.1:2",
                ] + more))
    }

    private let quorum = "controller.quorum.bootstrap.servers=a:1,b:1"
    private let checkpoint =
        "/d/__cluster_metadata-0/00000000000000000000-0000000000.checkpoint"
    private let state = "/d/__cluster_metadata-0/quorum-state"

    /// The voters that the checkpoint states.
    private func voters() throws -> VotersRecord? {
        guard let bytes = try files.contents(checkpoint) else { return nil }
        try #expect(bytes.withUnsafeBytes { try SnapshotReader.records($0) }.isEmpty)
        return try bytes.withUnsafeBytes { bytes -> VotersRecord? in
            var batches = BatchIterator(bytes)
            var found: VotersRecord?
            var next = Offset.zero
            while let (header, batch) = try batches.next() {
                #expect(header.baseOffset == next && header.attributes.isControl)
                next = next + Int64(header.recordCount)
                try RecordPayload.withRecords(
                    of: header, in: batch, contexts: CodecContexts(), limit: 1 << 20
                ) { payload throws(RecordsError) in
                    var records = RecordIterator(payload: payload, count: header.recordCount)
                    while let record = try records.next() {
                        guard let key = record.key, key[3] == 6, let value = record.value else {
                            continue
                        }
                        var reader = ByteReader(value)
                        found = try? VotersRecord(from: &reader, version: 0)
                    }
                }
            }
            return found
        }
    }

    @Test func initialControllersStandInTheFirstCheckpoint() throws {
        let text = "1@127.0.0.1:2:\(directory),2@[::1]:3:\(Uuid(high: 7, low: 8))"
        let initial = try InitialVoter.list(text, listener: "CONTROLLER")
        #expect(initial.map(\.text).joined(separator: ",") == text)
        let made = try StorageCommand.format(
            try settings(quorum), .init(clusterID: "c", controllers: .voters(initial)),
            fileSystem: files)
        #expect(made.map { $0.identity?.directoryID } == [directory], "the list's own")
        let found = try #require(try voters())
        #expect(found.voters.map(\.voterId) == [1, 2])
        #expect(found.voters.first?.voterDirectoryId == directory)
        #expect(found.voters.last?.endpoints.map(\.host) == ["::1"])
        #expect(found.voters.last?.endpoints.map(\.port) == [3])
        #expect(found.voters.last?.endpoints.map(\.name) == ["CONTROLLER"])
        let text2 = String(decoding: try files.contents(state) ?? [], as: UTF8.self)
        #expect(try QuorumState(text2).dataVersion == 1)
        #expect(try files.contents("/d/bootstrap.checkpoint")?.isEmpty == false)
    }

    @Test func aStandaloneControllerIsTheOnlyVoter() throws {
        _ = try StorageCommand.format(
            try settings(quorum),
            .init(
                directoryID: directory,
                controllers: .standalone(joining: [1, 2, 3].map { NodeID($0) })),
            fileSystem: files)
        let record = try #require(try voters())
        #expect(record.vacancies == [2, 3], "they take their seats by themselves")
        let voter = try #require(record.voters.first)
        #expect(voter.voterDirectoryId == directory && voter.endpoints.first?.port == 2)
    }

    @Test func onlyAFormatByHandMakesAVoterOfAStaticQuorum() throws {
        let settings = try settings(
            "controller.quorum.voters=1@a:1,2@b:1", "millrace.cluster.id=c")
        try StorageCommand.formatIfEmpty(settings, fileSystem: files)
        #expect(try files.contents(state) == nil)
        try files.removeTree("/d")
        _ = try StorageCommand.format(settings, fileSystem: files)
        let text = String(decoding: try files.contents(state) ?? [], as: UTF8.self)
        #expect(try QuorumState(text).voters == [NodeID(1), NodeID(2)])
    }

    @Test func aNodeThatLostItsDiskNeitherVotesNorFoundsACluster() throws {
        #expect(throws: CommandError.self) {
            try StorageCommand.formatIfEmpty(try settings(quorum), fileSystem: files)
        }
        #expect(try LogDirectory.identity("/d", fileSystem: files) == nil)
        let named = try settings(quorum, "millrace.cluster.id=ours")
        try StorageCommand.formatIfEmpty(named, fileSystem: files)
        #expect(try LogDirectory.identity("/d", fileSystem: files)?.clusterID == "ours")
        #expect(try files.contents(checkpoint) == nil && files.contents(state) == nil)
        try StorageCommand.formatIfEmpty(try settings(quorum), fileSystem: files)
    }

    @Test func anEmptiedDirectoryForgetsThatNothingWasLost() throws {
        let settings = try settings(quorum, "millrace.cluster.id=ours")
        try StorageCommand.formatIfEmpty(settings, fileSystem: files)
        try files.removeTree("/d")
        try files.createDirectory("/d/lost+found")
        for name in [".lock", ".kafka_cleanshutdown"] {
            try files.replaceContents("/d/\(name)", with: Array("{\"brokerEpoch\":7}".utf8))
        }
        try StorageCommand.formatIfEmpty(settings, fileSystem: files)
        let directory = try LogDirectory.open("/d", fileSystem: files, nodeID: NodeID(1))
        #expect(!directory.wasStoppedCleanly && directory.previousBrokerEpoch == -1)
    }

    @Test func aFormatThatCannotBeMeantIsRefused() throws {
        let voters = try InitialVoter.list("2@a:1:\(directory)", listener: "C")
        let cases: [(settings: [String], format: StorageCommand.Format, reason: String)] = [
            ([quorum], .init(), "must specify one of the following"),
            ([quorum], .init(controllers: .voters(voters)), "is not in --initial-controllers"),
            (
                ["controller.quorum.voters=1@a:1,2@b:1"], .init(controllers: .standalone()),
                "cannot be combined with"
            ),
        ]
        for (more, format, reason) in cases {
            let settings = try settings(more[0])
            do throws(CommandError) {
                _ = try StorageCommand.format(settings, format, fileSystem: files)
                Issue.record("taken: \(reason)")
            } catch {
                #expect(error.description.contains(reason))
            }
        }
        for text in ["", "1", "1@a:1", "1@a:1:x", "a@a:1:\(directory)", "1@:1:\(directory)"] {
            #expect(throws: CommandError.self) { try InitialVoter.list(text, listener: "C") }
        }
    }
}
