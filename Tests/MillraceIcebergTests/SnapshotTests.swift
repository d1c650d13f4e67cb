import MillraceBase
import MillraceIceberg
import MillraceStreams
import TestSupport
import Testing

@Suite struct SnapshotTests {
    private static let age = "history.expire.max-snapshot-age-ms"
    private static let least = "history.expire.min-snapshots-to-keep"
    private static let most = "millrace.history.max-snapshots"

    /// The sample `history` before it was tagged.
    private func untagged() throws -> SampleTable {
        let table = try SampleTable("history")
        table.files.contents[table.path(ofVersion: table.lastVersion)] = nil
        return table
    }

    private func expired(_ table: TableMetadata, _ properties: [String: String], now: Int) throws
        -> [Int]
    {
        let changed = try TableMetadata(TableChange(properties: properties).applied(to: table))
        return SnapshotExpiry(changed, options: properties, now: now).ids
    }

    @Test func anAppendKeepsTheFilesOfBothFormatVersions() throws {
        let table = try SampleTable("upgraded")
        let base = try table.metadata()
        let writer = try table.openSink(properties: ["gc.enabled": "false"])
        try table.write([#"{"id":4,"city":"Lima"}"#], with: writer)
        let head = try #require(table.metadata().snapshot)
        #expect(head["parent-snapshot-id"]?.json == base.snapshot?["snapshot-id"]?.json)
        #expect(head["sequence-number"]?.integer == 2)
        let summary = #"{"operation":"append","added-records":"1","total-records":"4"}"#
        #expect(head["summary"]?.includes(try JSONTree(parsing: Array(summary.utf8))) == true)
        let entries = try table.manifests(of: head).flatMap(\.live)
        let found = entries.map { "\($0.sequence) \($0.file.partition.values.map(\.tree.json))" }
        #expect(found.sorted() == ["0 []", #"1 ["\"Lima\""]"#, #"1 ["null"]"#, #"2 ["\"Lima\""]"#])
    }

    @Test func anUpdateDeletesTheRowInPyicebergsFile() throws {
        let table = try untagged()
        let writer = try table.openSink(
            mode: .upsert(key: ["id"]), properties: ["gc.enabled": "false"])
        let count = try table.metadata().snapshots.count
        try table.write([#"{"id":2,"city":"Rome"}"#, #"{"id":1,"city":"Rome"}"#], with: writer)
        let snapshot = try table.metadata().snapshots[count]
        #expect(snapshot["summary"]?["operation"]?.text == "overwrite")
        #expect(snapshot["summary"]?["added-position-deletes"]?.text == "1")
        let listed = try table.records(snapshot["manifest-list"]?.text)
        #expect(listed.filter { $0["content"]?.integer == 1 }.count == 1)
    }

    /// The sample has five snapshots, and the commit that expires some adds a sixth.
    @Test(arguments: [
        ([age: "1"], 4), ([age: "1", least: "4"], 2), ([age: "1", least: "6"], 0),
        ([age: "1", "gc.enabled": "false"], 0), ([age: "3600000"], 0),
        ([age: "3600000", most: "3"], 0), ([age: "1", most: "3", least: "5"], 1),
        ([most: "3"], 0),
    ])
    func retentionPropertiesSelectTheOldestSnapshots(properties: [String: String], count: Int)
        throws
    {
        let table = try untagged().metadata()
        let now = Int(try #require(table.json["last-updated-ms"]?.integer)) + 1000
        let oldest = table.snapshots.prefix(count).compactMap(\.snapshotID)
        #expect(try expired(table, properties, now: now) == oldest)
    }

    @Test func aCountExpiresOnlyTheOldSnapshotsOfAnotherEngine() throws {
        let table = try untagged().metadata()
        #expect(try expired(table, [Self.most: "3"], now: 1 << 50).count == 3)
    }

    @Test func aRolledBackSnapshotStaysForTheRetentionTime() throws {
        let table = SampleTable()
        let writer = try table.openSink(schema: SampleTable("history").metadata().schema)
        for id in 0..<3 { try table.write([#"{"id":\#(id)}"#], with: writer) }
        try table.rollBack(by: 1)

        let metadata = try table.metadata()
        let now = Int(try #require(metadata.json["last-updated-ms"]?.integer))
        #expect(try expired(metadata, [Self.most: "1"], now: now) == [])
    }

    @Test func aSnapshotsAgeCountsFromItsReplacement() throws {
        let table = try untagged().metadata()
        let replaced = Int(try #require(table.snapshots[1]["timestamp-ms"]?.integer))
        #expect(try expired(table, [Self.age: "100"], now: replaced + 100) == [])
        #expect(try expired(table, [Self.age: "100"], now: replaced + 101).count == 1)
    }

    @Test func aTaggedSnapshotDoesNotExpire() throws {
        let table = try SampleTable("history").metadata()
        let older = table.snapshots.prefix(3).compactMap(\.snapshotID)
        #expect(table.json["refs"]?["audit"]?.snapshotID == table.snapshots[3].snapshotID)
        #expect(try expired(table, [Self.age: "1"], now: 1 << 50) == older)
    }

    /// The property in the table configures the expiry that its owner runs.
    @Test(arguments: [[:], [age: "1"]])
    func anotherEnginesTableKeepsItsHistory(properties: [String: String]) throws {
        let table = try untagged()
        try table.commit(TableChange(properties: properties))
        let aged = try table.metadata().snapshots.map { try $0.patched(#""timestamp-ms":1"#).json }
        try table.patch(#""snapshots":[\#(aged.joined(separator: ","))]"#)
        let before = Set(table.files.contents.keys)
        try table.write([#"{"id":5}"#], with: table.openSink())
        #expect(try table.metadata().snapshots.count == 6)
        #expect(before.isSubset(of: table.files.contents.keys))
    }

    @Test func aTableThatMillraceCreatedExpiresAfterFiveDays() throws {
        let table = SampleTable()
        let writer = try table.openSink(schema: SampleTable("history").metadata().schema)
        for _ in 0..<2 { try table.write([#"{"id":1}"#], with: writer) }
        let metadata = try table.metadata()
        let end = Int(try #require(metadata.json["last-updated-ms"]?.integer)) + 5 * 86_400_000
        #expect(SnapshotExpiry(metadata, options: [:], now: end).ids == [])
        #expect(SnapshotExpiry(metadata, options: [:], now: end + 1).ids.count == 1)
    }

    @Test func metadataFilesThatAnotherEngineKeptStay() throws {
        let table = try untagged()
        try table.patch(#""metadata-log":[]"#)
        let writer = try table.openSink(properties: [
            "write.metadata.delete-after-commit.enabled": "true",
            "write.metadata.previous-versions-max": "1",
        ])
        try table.write([#"{"id":5}"#], with: writer)
        #expect(table.files.contents[table.path(ofVersion: 1)] != nil)
    }

    @Test(arguments: ["tag", "branch", "rollback"])
    func expiryContinuesAndKeepsOnlyWhatIsNeeded(after event: String) throws {
        let table = SampleTable()
        let writer = try table.openSink(
            schema: SampleTable("history").metadata().schema, mode: .upsert(key: ["id"]),
            properties: [Self.least: "3", Self.age: "0"])
        for id in 0..<3 { try table.write([#"{"id":\#(id)}"#], with: writer) }
        let ids = try table.metadata().snapshots.compactMap(\.snapshotID)
        if event == "rollback" {
            try table.rollBack(by: 1)
        } else {
            let retention = #""min-snapshots-to-keep":2,"max-snapshot-age-ms":1"#
            let ref = #"{"type":"\#(event)","snapshot-id":\#(ids[2]),\#(retention)}"#
            try table.patch(#""refs":{"audit":\#(ref)}"#)
        }
        let next = try table.openSink(mode: .upsert(key: ["id"]))
        for id in 0..<10 { try table.write([#"{"id":\#(id)}"#], with: next) }
        let metadata = try table.metadata()
        let kept = Array(ids.suffix(event == "branch" ? 2 : event == "tag" ? 1 : 0))
        #expect(metadata.snapshots.dropLast(3).compactMap(\.snapshotID) == kept)
        #expect(metadata.json[all: "snapshot-log"].count == 3)
        #expect(table.contentPaths == Set(try metadata.snapshots.flatMap(table.paths)))

        try table.patch(#""refs":{}"#)
        let aged = try table.metadata().snapshots.map { try $0.patched(#""timestamp-ms":1"#).json }
        try table.patch(#""snapshots":[\#(aged.joined(separator: ","))]"#)
        try table.write([#"{"id":0}"#], with: next)
        let rest = try table.metadata().snapshots
        #expect(!rest.contains { ids.contains($0.snapshotID ?? 0) })
        #expect(table.contentPaths == Set(try rest.flatMap(table.paths)))
    }

    @Test func thePathPropertiesPlaceTheFiles() throws {
        let table = SampleTable()
        let writer = try table.openSink(
            schema: SampleTable("history").metadata().schema, mode: .upsert(key: ["id"]),
            properties: [
                Self.least: "2", Self.age: "0", "write.data.path": "/d/",
                "write.metadata.path": "/m",
            ])
        for index in 0..<10 { try table.write([#"{"id":\#(index % 9)}"#], with: writer) }
        #expect(
            table.contentPaths.allSatisfy { $0.hasPrefix($0.hasSuffix("avro") ? "/m/" : "/d/") })
        #expect(table.contentPaths == Set(try table.metadata().snapshots.flatMap(table.paths)))
        #expect(try table.values(of: "id") == Array(0..<9))
        let message = refusal { try table.openSink(properties: ["write.data.path": "d"]) }
        #expect(message?.contains("absolute path") == true)
    }

    @Test(arguments: 2...6)
    func expiryLeavesExactlyTheFilesOfTheRemainingSnapshots(kept: Int) throws {
        let table = try untagged()
        let original = table.contentPaths
        let writer = try table.openSink(properties: [Self.least: "\(kept)", Self.age: "0"])
        try table.write([#"{"id":5}"#], with: writer)
        let metadata = try table.metadata()
        #expect(metadata.snapshots.count == kept)
        let logged = metadata.json[all: "snapshot-log"].map(\.snapshotID)
        #expect(logged == metadata.snapshots.map(\.snapshotID))
        let recorded = table.expected[all: "snapshots"].suffix(kept - 1)
        let needed = Set(recorded.flatMap { $0[all: "files"].compactMap(\.text) })
        #expect(table.contentPaths.intersection(original) == needed)
    }

    @Test func manyCommitsKeepAllRowsAndLeaveNoUnusedFile() throws {
        let table = SampleTable()
        let schema = try SampleTable("history").metadata().schema
        let writer = try table.openSink(
            schema: schema, mode: .upsert(key: ["id"]),
            properties: [Self.least: "3", Self.age: "0"])
        for index in 0..<12 { try table.write([#"{"id":\#(index % 10)}"#], with: writer) }
        let metadata = try table.metadata()
        #expect(table.contentPaths == Set(try metadata.snapshots.flatMap(table.paths)))
        let manifests = try table.manifests(of: metadata.snapshot)
        #expect(manifests.count < 10)
        let summary = metadata.snapshot?["summary"]
        let totals = ["total-records", "total-position-deletes"].map {
            Int(summary?[$0]?.text ?? "") ?? -1
        }
        #expect(totals[0] - totals[1] == 10)
        #expect(manifests.flatMap(\.live).map(\.file.rows).reduce(0, +) == totals[0] + totals[1])
    }
}
