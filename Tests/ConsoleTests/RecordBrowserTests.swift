import MillraceClient
import Operations
import Testing

private func browsed(
    key: [UInt8]? = nil, value: [UInt8]?, headers: [RecordHeader] = []
) -> BrowsedRecord {
    BrowsedRecord(
        ConsumerRecord(
            partition: NamedPartition("t", 2), offset: Offset(7), timestamp: Timestamp(1000),
            key: key, value: value, headers: headers))
}

@Suite struct RecordCSVTests {
    /// The bytes of a record's line after its timestamp.
    private func fields(_ record: BrowsedRecord) -> [UInt8] {
        let start = "\"t\",2,7,\"1970-01-01T00:00:01.000Z\",".utf8
        let line = RecordCSV.encode([record]).dropFirst(RecordCSV.encode([]).count)
        #expect(line.starts(with: start))
        return Array(line.dropFirst(start.count))
    }

    @Test func quotesSeparatorsAndLineBreaks() {
        let record = browsed(key: [], value: Array("a,\"b\"\r\nc".utf8))
        #expect(fields(record) == Array("\"\",\"a,\"\"b\"\"\r\nc\",,,,false\r\n".utf8))
        #expect(fields(browsed(value: nil)) == Array(",,,,,false\r\n".utf8))
    }

    @Test(arguments: ["=1", "+1", "-1", "@A1", "\t1", "\r1", "\r\n=1", "=\u{301}1", " =1", "＝1"])
    func guardsFormulas(_ text: String) {
        let record = browsed(key: Array(text.utf8), value: Array(text.utf8))
        #expect(fields(record) == Array("\"'\(text)\",\"'\(text)\",,,,false\r\n".utf8))
    }

    @Test func guardsBase64ThatStartsWithAPlusSign() {
        #expect(fields(browsed(value: [0xF8])) == Array(",\"'+A==\",,,base64,false\r\n".utf8))
    }

    @Test func filenameHasOnlySafeCharacters() {
        #expect(RecordCSV.filename(topic: "clicks.v-2_a") == "clicks.v-2_a.csv")
        #expect(RecordCSV.filename(topic: "../a\"\r\n;é") == "_.._a_____.csv")
    }
}

@Suite struct RecordCursorTests {
    private let cursor = RecordCursor(mode: .backward, offsets: [0, nil, 63, 64, .max])

    @Test(arguments: [RecordCursor.Mode.forward, .backward, .tail], 0...5)
    func roundTrips(_ mode: RecordCursor.Mode, _ count: Int) throws {
        let original = RecordCursor(mode: mode, offsets: Array(cursor.offsets.prefix(count)))
        let text = original.text(scope: "t")
        #expect(text.allSatisfy { $0.isLetter || $0.isNumber || $0 == "-" || $0 == "_" })
        #expect(try RecordCursor(text, scope: "t") == original)
    }

    @Test func rejectsAnotherScopeAndDamagedText() {
        let text = cursor.text(scope: "t")
        #expect(throws: OperationError.self) { try RecordCursor(text, scope: "u") }
        let prefixes = (0..<text.count).map { String(text.prefix($0)) }
        for damaged in prefixes + ["B" + text.dropFirst(), text + "!", "é"] {
            #expect(throws: OperationError.self) { try RecordCursor(damaged, scope: "t") }
        }
    }

    @Test func thousandPartitionsFitIntoAURL() {
        let large = RecordCursor(mode: .forward, offsets: (0..<1000).map { 1_000_000_000 + $0 })
        #expect(large.text(scope: "t").utf8.count < 7000)
    }
}

@Suite struct BrowsedRecordTests {
    private func isTruncated(_ record: BrowsedRecord) -> Bool {
        guard case .object(let members) = record.json else { return false }
        return members.contains { $0.0 == "truncated" }
    }

    @Test func truncatesByTheSizeInJSON() {
        #expect(!isTruncated(browsed(value: Array(repeating: 0x61, count: 1 << 20))))
        // Each control character takes six bytes.
        #expect(isTruncated(browsed(value: Array(repeating: 0x01, count: 1 << 20))))
    }

    @Test func truncationKeepsTextValid() {
        let record = browsed(value: Array(String(repeating: "€", count: 2 << 20).utf8))
        #expect(isTruncated(record))
        #expect(record.record.value == Array(String(repeating: "€", count: (256 << 10) / 3).utf8))
    }

    @Test func truncatesManyHeaders() {
        let headers = Array(repeating: RecordHeader(key: "k", value: nil), count: 40_000)
        let record = browsed(value: nil, headers: headers)
        #expect(isTruncated(record) && record.record.headers.count == 64)
    }
}
