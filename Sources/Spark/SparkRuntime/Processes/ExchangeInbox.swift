internal import LaneHost
internal import MillraceStreamCore
internal import MillraceStreams
internal import SparkWire
internal import Synchronization

/// The content of a record that is not a heartbeat: a message, or a part of a large one.
struct MessagePart {
    /// Larger messages are divided.
    private static let bytesMax = 512 << 10

    let attempt: AttemptID
    let kind: ExchangeMessage.Kind
    let isFirst: Bool
    let isLast: Bool
    let body: ArraySlice<UInt8>

    init?(_ content: [UInt8]) {
        guard content.count >= 18, let kind = ExchangeMessage.Kind(rawValue: content[16]) else {
            return nil
        }
        let numbers = [0, 8].map { content[$0..<$0 + 8].reduce(UInt64(0)) { $0 << 8 | UInt64($1) } }
        attempt = AttemptID(driver: numbers[0], number: Int64(bitPattern: numbers[1]))
        self.kind = kind
        body = content[18...]
        isFirst = content[17] & 1 != 0
        isLast = content[17] & 2 != 0
    }

    /// The contents of a message's records.
    static func contents(_ kind: ExchangeMessage.Kind, _ body: Bytes, of attempt: AttemptID)
        -> [[UInt8]]
    {
        stride(from: 0, to: max(body.count, 1), by: bytesMax).map { start in
            let end = min(start + bytesMax, body.count)
            var content: [UInt8] = []
            content.reserveCapacity(18 + end - start)
            for number in [attempt.driver, UInt64(bitPattern: attempt.number)] {
                withUnsafeBytes(of: number.bigEndian) { content += $0 }
            }
            content += [kind.rawValue, (start == 0 ? 1 : 0) | (end == body.count ? 2 : 0)]
            content += Bytes(rebasing: body[start..<end])
            return content
        }
    }
}

/// Passes the records of one partition of the exchange to the process's endpoint. It always takes
/// them, so that no query waits for another: messages that pile up wait on disk.
final class ExchangeInbox {
    private final class Meter: Sendable { let bytes = Atomic(0) }

    private final class Body: HeldBytes {
        private let block: RowBlock
        private let meter: Meter

        init(_ block: RowBlock, _ meter: Meter) {
            self.block = block
            self.meter = meter
            if !block.isMapped { meter.bytes.add(block.bytes.count, ordering: .relaxed) }
        }

        deinit {
            if !block.isMapped { meter.bytes.subtract(block.bytes.count, ordering: .relaxed) }
        }

        var bytes: Bytes { block.bytes }
    }

    private static let memoryBytes = 64 << 20
    private static let fileBytes = 256 << 20

    private let seal: ExchangeSeal
    private let endpoint: Monitor<ExchangeEndpoint>
    private let arrivals: Monitor<Int>
    /// Whether a record has started an attempt since the last `wakeReceivers`.
    private var hasStarted = false
    private let takesHeartbeats: Bool
    private let meter = Meter()
    private var file: TemporaryFile?
    /// The earlier parts of a message from each sender, and the sequence of the last one.
    private var partial: [RunID: (bytes: [UInt8], sequence: UInt64)] = [:]

    /// - Parameter takesHeartbeats: Whether the partition is the one for heartbeats.
    init(of processes: JobProcesses, takesHeartbeats: Bool) {
        seal = ExchangeSeal(key: processes.key)
        self.takesHeartbeats = takesHeartbeats
        endpoint = processes.endpoint
        arrivals = processes.arrivals
    }

    /// Wakes the threads that the records so far concern. `receive` wakes none, because each wakeup
    /// costs more than a small record.
    func wakeReceivers() {
        let (count, wantsHeartbeat) = endpoint.read { ($0.changeCount, $0.roster.wantsHeartbeat) }
        if takesHeartbeats || hasStarted || wantsHeartbeat { endpoint.update { _ in } }
        hasStarted = false
        if arrivals.read({ $0 < count }) { arrivals.update { $0 = max($0, count) } }
    }

    func receive(_ record: Bytes) {
        guard let (envelope, content) = seal.open(record),
            takesHeartbeats == (envelope.receiver == ExchangeSeal.Envelope.everyone)
        else { return endpoint.take { $0.drop() } }
        guard endpoint.take({ $0.admit(envelope) }) else { return }
        if takesHeartbeats {
            guard let heartbeat = try? ProcessHeartbeat.read(content) else {
                return endpoint.take { $0.drop() }
            }
            endpoint.take { $0.note(heartbeat, from: envelope.sender) }
        } else if let part = MessagePart(content) {
            receive(part, in: envelope)
        } else {
            endpoint.take { $0.drop() }
        }
    }

    private func receive(_ part: MessagePart, in envelope: ExchangeSeal.Envelope) {
        var body = part.body
        let earlier = partial.removeValue(forKey: envelope.sender)
        if !part.isFirst || !part.isLast {
            // After a gap, the attempt of the incomplete message has already ended.
            guard part.isFirst || earlier?.sequence == envelope.sequence - 1 else { return }
            var whole = part.isFirst ? [] : (consume earlier)?.bytes ?? []
            whole += body
            guard part.isLast else { return partial[envelope.sender] = (whole, envelope.sequence) }
            body = whole[...]
        }
        do {
            let message = ExchangeMessage(part.kind, try body.withUnsafeBufferPointer(hold))
            hasStarted = hasStarted || part.kind == .prepare
            endpoint.take { $0.deliver(message, of: part.attempt, from: envelope.sender) }
        } catch {
            endpoint.take { $0.end(part.attempt, .lost(AttemptLost("\(error)"))) }
        }
    }

    private func hold(_ bytes: Bytes) throws -> Body {
        let held = meter.bytes.load(ordering: .relaxed)
        guard held > Self.memoryBytes, bytes.count >= 16 << 10 else {
            if held == 0 { file = nil }
            return Body(RowBlock(copying: bytes, rowCount: 0), meter)
        }
        let target =
            try file.flatMap { $0.byteCount < Self.fileBytes ? $0 : nil } ?? TemporaryFile()
        file = target
        return Body(try RowBlock(appending: bytes, to: target, rowCount: 0), meter)
    }
}
