/// The lines of a job that wait to be stored. It cuts a flood, and does no I/O.
///
/// Times are in milliseconds since 1970.
package struct LogBuffer: Sendable {
    package static let burstBytes = 4 << 20
    package static let bytesPerSecond = 16 << 10
    private static let chunkBytes = 32 << 10
    private static let chunkMs: Int64 = 1000
    /// The newest lines of a flood are kept, because they explain a failure.
    private static let floodLinesKept = 50

    private let member: String
    private var chunks: [LogChunk] = []
    private var count = 0
    /// The bytes that may still be stored. It does not grow while chunks wait for the cluster.
    private var allowance = burstBytes
    private var takenAt: Int64?
    private var flood: [[UInt8]] = []
    private var cut = (lines: 0, bytes: 0)

    package init(member: String) { self.member = member }

    package var isEmpty: Bool { chunks.isEmpty && flood.isEmpty }

    package mutating func add(_ line: [UInt8], at now: Int64) {
        count += 1
        if isEmpty { refill(at: now) }
        if flood.isEmpty, line.count < allowance { return append(line, at: now) }

        flood.append(line)
        guard flood.count > Self.floodLinesKept else { return }
        cut.lines += 1
        cut.bytes += flood.removeFirst().count + 1
    }

    /// Keeps the end of a flood, as after the exit of its process.
    package mutating func endFlood(at now: Int64) {
        guard allowance > -Self.burstBytes else { return }

        if cut.lines > 0 {
            let note =
                "-- \(cut.lines) lines (\(cut.bytes) bytes) were cut: a log keeps "
                + "\(Self.bytesPerSecond >> 10) KiB per second after a burst of "
                + "\(Self.burstBytes >> 20) MiB"
            append(Array(note.utf8), at: now)
        }
        for line in flood { append(line, at: now) }

        flood = []
        cut = (0, 0)
    }

    package mutating func take(at now: Int64) -> [LogChunk] {
        refill(at: now)
        if allowance >= Self.bytesPerSecond { endFlood(at: now) }

        defer { chunks = [] }
        return chunks
    }

    private mutating func refill(at now: Int64) {
        let elapsed = Int(min(max(now - (takenAt ?? now), 0), 3_600_000))
        allowance = min(allowance + elapsed * Self.bytesPerSecond / 1000, Self.burstBytes)
        takenAt = now
    }

    private mutating func append(_ line: [UInt8], at now: Int64) {
        allowance -= line.count + 1

        let last = chunks.count - 1
        guard last >= 0, chunks[last].text.count < Self.chunkBytes,
            now - chunks[last].time < Self.chunkMs
        else { return chunks.append(LogChunk(member: member, end: count, time: now, text: line)) }

        chunks[last].text.append(0x0A)
        chunks[last].text += line
        chunks[last].end = count
    }
}
