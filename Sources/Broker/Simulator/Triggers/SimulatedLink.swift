internal import MillraceBase
internal import MillraceStreamCore
internal import MillraceStreams

/// The body of a message. Apart from JSON, the simulated processes send lists of numbers.
private final class MessageBody: HeldBytes {
    private let address: UInt
    private let count: Int

    init(_ bytes: Bytes) {
        let copy = UnsafeMutableBufferPointer<UInt8>.allocate(capacity: max(bytes.count, 1))
        _ = copy.initialize(fromContentsOf: bytes)
        address = UInt(bitPattern: copy.baseAddress)
        count = bytes.count
    }

    deinit { UnsafePointer<UInt8>(bitPattern: address)?.deallocate() }

    var bytes: Bytes { Bytes(start: UnsafePointer(bitPattern: address), count: count) }
}

extension ExchangeMessage {
    var numbers: [Int64] {
        withExtendedLifetime(body) { TriggerRow.numbers(in: Array(body.bytes)) }
    }
}

/// One process's messages in one attempt. It sends nothing before `flush`.
final class SimulatedLink: AttemptLink {
    let id: AttemptID
    /// An executor knows only the driver until it has the layout.
    var processes: [RunID]
    /// Is called once, when any attempt of the process has got a message or has ended.
    var onChange: (() -> Void)?
    private unowned let port: ExchangePort
    private var unsent: [(message: ExchangeMessage, receiver: RunID)] = []

    init(_ port: ExchangePort, _ id: AttemptID, _ processes: [RunID]) {
        self.port = port
        self.id = id
        self.processes = processes
    }

    func send(_ kind: ExchangeMessage.Kind, _ body: Bytes, to process: Int) {
        unsent.append((ExchangeMessage(kind, MessageBody(body)), processes[process]))
    }

    /// Sends a message at once.
    func post(_ kind: ExchangeMessage.Kind, _ bytes: [UInt8] = [], to receivers: some Sequence<Int>)
    {
        bytes.withUnsafeBufferPointer { for process in receivers { send(kind, $0, to: process) } }
        flush()
    }

    func flush() {
        for (message, receiver) in unsent {
            let isLast = [.close, .lost, .committed].contains(message.kind)
            port.send(message, of: id, to: receiver, isLast: isLast)
        }
        unsent = []
    }

    func take(from process: Int) throws -> ExchangeMessage? {
        switch port.endpoint.ending(of: id) {
        case nil: port.endpoint.take(of: id, from: processes[process])
        case .lost(let cause): throw cause
        case .failed: throw AttemptLost("an executor has failed")
        }
    }
}

extension LaneRunner {
    /// Repeats `poll` after each message until it returns a value.
    func wait<Value>(
        on link: SimulatedLink, for poll: @escaping () throws -> Value?,
        then done: @escaping (Value) throws -> Void
    ) {
        do {
            if let value = try poll() { return try done(value) }
            link.onChange = { [unowned self, unowned link] in
                steps.run { [unowned self] in wait(on: link, for: poll, then: done) }
            }
        } catch { fail(error) }
    }
}
