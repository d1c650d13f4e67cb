import Testing
import Workers

struct LogBufferTests {
    private func line(_ number: Int) -> [UInt8] {
        Array("\(number) ".utf8) + [UInt8](repeating: 0x78, count: 990)
    }

    @Test func linesKeepTheirOrderAndTheirSecond() {
        var buffer = LogBuffer(member: "w@1")
        for (text, time) in [("a", 0), ("", 10), ("b", 1500)] {
            buffer.add(Array(text.utf8), at: Int64(time))
        }

        let chunks = buffer.take(at: 2000)
        #expect(chunks.map(\.lines) == [["a", ""], ["b"]])
        #expect(chunks.map(\.time) == [0, 1500] && chunks.map(\.end) == [2, 3])
        #expect(buffer.isEmpty)
    }

    @Test func floodIsCutWithItsSizeAndKeepsItsEnd() throws {
        var buffer = LogBuffer(member: "w@1")
        for number in 0..<6000 { buffer.add(line(number), at: 0) }

        let lines = buffer.take(at: 1000).flatMap(\.lines)
        let note = try #require(lines.first { $0.hasPrefix("--") })
        let cut = 6000 - (lines.count - 1)
        #expect(note.hasPrefix("-- \(cut) lines (\(cut * 996) bytes) were cut"))
        #expect(lines.last?.hasPrefix("5999 ") == true)
    }

    @Test(arguments: [false, true])
    func endlessFloodStaysWithinTheRate(isClusterDown: Bool) {
        var buffer = LogBuffer(member: "w@1")
        var chunks: [LogChunk] = []
        for second in 0..<100 as Range<Int64> {
            for number in 0..<200 { buffer.add(line(number), at: second * 1000) }
            if !isClusterDown { chunks += buffer.take(at: second * 1000) }
        }
        chunks += buffer.take(at: 100_000)

        let allowed = LogBuffer.burstBytes + (isClusterDown ? 0 : 100 * LogBuffer.bytesPerSecond)
        #expect(abs(chunks.reduce(0) { $0 + $1.text.count } - allowed) < 60_000)
    }
}
