import MillraceBase
import MillraceConnectors
import Testing

/// Readers of adjacent byte ranges get each line of a file once.
@Suite struct LineRangeTests {
    private let store = FileSourceFixture.Store()

    private func lines(of content: [UInt8], cutAt cuts: [Int]) throws -> [String] {
        store.write("a", contents: content)
        var files: [FileEntry] = []
        try store.list { files.append($0) }

        var lines: [String] = []
        for (start, end) in zip([0] + cuts, cuts + [content.count]) {
            let splitter = try RecordSplitter(
                files[0], in: store, framing: FileFraming(.line),
                encoding: try #require(TextEncoding(name: "UTF-8")), lines: start..<end)
            func add(_ records: UnsafeBufferPointer<RecordSplitter.Record>) {
                lines += records.map { String(decoding: $0, as: UTF8.self) }
            }
            while try splitter.read(upTo: 3, add) {}
        }
        return lines
    }

    @Test(arguments: ["", "\n", "\r", "\r\n"])
    func everyPairOfCutsGivesTheSameLines(ending: String) throws {
        // Only the file's own start can have a byte order mark or the signature of a format.
        let text = "\u{FEFF}a\r\n\r\n\u{FEFF}é\r\rPK\u{3}\u{4}\n\n\r\nlast" + ending
        let content = Array(text.utf8)
        let expected = ["a", "", "\u{FEFF}é", "", "PK\u{3}\u{4}", "", "", "last"]

        for first in 1..<content.count {
            for second in first..<content.count {
                #expect(try lines(of: content, cutAt: [first, second]) == expected)
            }
        }
    }

    @Test func aLineCanBeLongerThanRangesAndProbes() throws {
        for length in (16 << 10) - 2...(16 << 10) + 2 {
            let expected = [String(repeating: "x", count: length), "y"]
            let content = Array(expected.joined(separator: "\r\n").utf8)
            #expect(try lines(of: content, cutAt: [1]) == expected)
            #expect(try lines(of: content, cutAt: [2, 100, 9000]) == expected)
        }
    }
}
