internal import LaneHost
internal import MillraceStreamCore
internal import MillraceStreams
internal import PeerSockets
internal import SparkWire
internal import Synchronization

/// The format of a connection between two processes. All numbers have 8 little-endian bytes.
///
/// It starts with the sender, the receiver and the connection's number. Each message is then the
/// attempt's driver and number, the kind, the length and the body.
enum PeerFrames {
    static func append(_ numbers: [UInt64], to bytes: inout [UInt8]) {
        for number in numbers { withUnsafeBytes(of: number.littleEndian) { bytes += $0 } }
    }

    static func append(
        _ kind: ExchangeMessage.Kind, _ body: Bytes, of attempt: AttemptID, to bytes: inout [UInt8]
    ) {
        let header = [
            attempt.driver, UInt64(attempt.number), UInt64(kind.rawValue), UInt64(body.count),
        ]
        append(header, to: &bytes)
        bytes += body
    }

    static func read(_ count: Int, from stream: PeerStream) throws -> [UInt64] {
        var numbers = [UInt64](repeating: 0, count: count)
        try numbers.withUnsafeMutableBytes { try stream.read(into: $0) }
        return numbers.map(UInt64.init(littleEndian:))
    }
}

/// Passes the messages of one connection to the process's endpoint. It always takes them, so that
/// no query waits for another: messages that pile up wait on disk.
final class PeerReceiver {
    private final class Body: HeldBytes {
        /// The memory that the messages of all connections use.
        static let heapBytes = Atomic(0)

        private let block: RowBlock

        init(_ block: RowBlock) {
            self.block = block
            if !block.isMapped { Self.heapBytes.add(block.bytes.count, ordering: .relaxed) }
        }

        deinit {
            if !block.isMapped { Self.heapBytes.subtract(block.bytes.count, ordering: .relaxed) }
        }

        var bytes: Bytes { block.bytes }
    }

    private static let memoryBytes = 64 << 20
    private static let fileBytes = 256 << 20
    /// A larger buffer is freed after its message.
    private static let bufferBytesMax = 4 << 20

    private let stream: PeerStream
    private let connections: PeerConnections
    private var buffer: [UInt8] = []
    private var file: TemporaryFile?

    init(_ stream: PeerStream, of connections: PeerConnections) {
        self.stream = stream
        self.connections = connections
    }

    /// Returns when the connection has failed or is replaced.
    func run() {
        guard let start = try? PeerFrames.read(3, from: stream),
            start[1] == connections.endpoint.read(\.roster.id)
        else { return }
        let sender = start[0]
        let number = Int(clamping: start[2])
        guard connections.update({ $0.accept(number, from: sender) }) else { return }
        do { while try receive(on: number, from: sender) {} } catch {
            connections.update { $0.didClose(number, from: sender, "\(error)") }
        }
    }

    /// - Returns: whether the connection is still the sender's latest.
    private func receive(on connection: Int, from sender: RunID) throws -> Bool {
        let header = try PeerFrames.read(4, from: stream)
        guard let kind = UInt8(exactly: header[2]).flatMap(ExchangeMessage.Kind.init),
            let count = Int(exactly: header[3])
        else { throw PeerError("a message is damaged") }
        if buffer.count < count { buffer = [UInt8](repeating: 0, count: count) }
        defer { if count > Self.bufferBytesMax { buffer = [] } }
        try buffer.withUnsafeMutableBytes { try stream.read(into: .init(rebasing: $0[..<count])) }

        let attempt = AttemptID(driver: header[0], number: Int64(clamping: header[1]))
        let body = Result { try buffer[..<count].withUnsafeBufferPointer(hold) }
        func deliver(to endpoint: inout ExchangeEndpoint) -> Bool {
            guard endpoint.isOpen(connection, from: sender) else { return false }
            switch body {
            case .success(let body):
                endpoint.deliver(ExchangeMessage(kind, body), of: attempt, from: sender)
            case .failure(let error): endpoint.end(attempt, .lost(AttemptLost("\(error)")))
            }
            return true
        }
        guard kind != .prepare else { return connections.update(deliver) }
        let isOpen = connections.endpoint.take(deliver)
        // A wakeup costs more than a small message.
        if !stream.hasUnread { connections.wakeQueries() }
        return isOpen
    }

    private func hold(_ bytes: Bytes) throws -> Body {
        let held = Body.heapBytes.load(ordering: .relaxed)
        guard held > Self.memoryBytes, bytes.count >= 16 << 10 else {
            if held < Self.memoryBytes / 8 { file = nil }
            return Body(RowBlock(copying: bytes, rowCount: 0))
        }
        let target =
            try file.flatMap { $0.byteCount < Self.fileBytes ? $0 : nil } ?? TemporaryFile()
        file = target
        return Body(try RowBlock(appending: bytes, to: target, rowCount: 0))
    }
}
