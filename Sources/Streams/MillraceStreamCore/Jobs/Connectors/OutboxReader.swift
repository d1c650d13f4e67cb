internal import MillraceBase
internal import MillraceClientCore
internal import MillraceStreams

/// Fetches the committed records of an outbox partition into a buffer of bounded size.
final class OutboxReader {
    private static let fetchBytes = 2 << 20

    var buffer: OutboxBuffer
    /// The partition's end at the last fetch.
    private(set) var end: Int64?
    private let partition: NamedPartition
    private let life: UInt64
    private let lossAdvice: String?
    private var consumer: ConsumerCore
    private var isPaused = false

    /// - Parameters:
    ///   - lossAdvice: ends the error about deleted records; nil skips them.
    ///   - life: identifies this reader's requests.
    init(
        _ partition: NamedPartition, from position: Int64, lossAdvice: String?, life: UInt64,
        seed: UInt64
    ) {
        self.partition = partition
        self.life = life
        self.lossAdvice = lossAdvice
        var reading = ConsumerSettings()
        reading.isolation = .readCommitted
        reading.reset = .earliest
        reading.partitionBytes = Int32(Self.fetchBytes)
        consumer = ConsumerCore(reading, seed: seed)
        buffer = OutboxBuffer(from: position)
    }

    var deadline: Instant { consumer.deadline }

    func start(
        topicID: Uuid, at now: Instant, into out: inout [ConnectorEffect]
    ) throws(ConnectorError) {
        let start = [partition: StartPosition.offset(Offset(buffer.next))]
        try step(.assigned(start, topicIDs: [partition.topic: topicID]), at: now, into: &out)
    }

    func step(
        _ event: ConnectorEvent, at now: Instant, into out: inout [ConnectorEffect]
    ) throws(ConnectorError) {
        switch event {
        case .answered(let call, let response) where call.part == .input && call.life == life:
            try step(ConsumerCore.Event.answered(call.token, response), at: now, into: &out)
        case .failed(let call, let error) where call.part == .input && call.life == life:
            try step(ConsumerCore.Event.failed(call.token, error), at: now, into: &out)
        case .tick: try step(ConsumerCore.Event.tick, at: now, into: &out)
        default: break
        }
    }

    /// Fetches only while the buffer has less than a batch and one more fetch, or ends before
    /// `offset`.
    func limit(
        toBatchOf bytes: Int, orThrough offset: Int64, at now: Instant,
        into out: inout [ConnectorEffect]
    ) throws(ConnectorError) {
        let isFull = buffer.byteCount - Self.fetchBytes >= bytes && buffer.next >= offset
        guard isFull != isPaused else { return }
        isPaused = isFull
        try step(.paused(isFull ? [partition] : []), at: now, into: &out)
    }

    private func step(
        _ event: ConsumerCore.Event, at now: Instant, into out: inout [ConnectorEffect]
    ) throws(ConnectorError) {
        var effects: [ConsumerCore.Effect] = []
        consumer.step(event, at: now, into: &effects)
        for effect in effects {
            switch effect {
            case .send(let token, let target, let request):
                out.append(.send(LaneCall(life, .input, token), target, request))
            case .fetched(let fetched):
                try skip(fetched.missing, into: &out)
                buffer.append(fetched, at: now)
                end = fetched.highWatermark.rawValue
                try step(.taken(bytes: fetched.bytes.count), at: now, into: &out)
            case .reachedEnd(_, let offset, let highWatermark):
                buffer.skip(to: offset.rawValue)
                end = highWatermark.rawValue
            case .found(_, let offset):
                guard offset.rawValue >= buffer.next else { throw leaderIsBehind }
                try skip(offset.rawValue - buffer.next, into: &out)
                buffer.skip(to: offset.rawValue)
            case .truncated: throw leaderIsBehind
            case .stopped(_, let error): throw ConnectorError("cannot read \(partition): \(error)")
            }
        }
    }

    private var leaderIsBehind: ConnectorError {
        ConnectorError(
            "the leader's log of \(partition) ends before the sink's position \(buffer.next); if "
                + "this lasts, the brokers have lost records, and the sink needs a new name")
    }

    private func skip(_ count: Int64, into out: inout [ConnectorEffect]) throws(ConnectorError) {
        guard count > 0 else { return }
        let fact = "\(count) offsets of \(partition) after the sink's position \(buffer.next)"
        guard let lossAdvice else { return out.append(.warning("skipped \(fact): deleted")) }
        throw ConnectorError(
            "\(fact) were deleted, as happens when a database is replaced or restored from an old "
                + "backup; \(lossAdvice)", needsAction: true)
    }
}
