internal import MillraceBase
internal import MillraceProtocol

/// A client's connections: one to each node, answers in the order of requests.
final class ClientLinks: LinkOwner {
    private struct Call {
        var correlation: Int32
        /// With nil where there is no answer.
        var done: ([UInt8]?) -> Void
    }

    private struct Link {
        var end: LinkEnd
        var calls = Deque<Call>()
    }

    unowned let world: World
    private var links: [Int: Link] = [:]
    private var lastCorrelation: Int32 = 0
    private var lastNumber = 0
    private let timeout: Int64
    private let port: UInt16

    init(
        _ world: World, timeout: Int64 = 2_000_000_000, port: UInt16 = SimulatedNode.clientPort
    ) {
        (self.world, self.timeout, self.port) = (world, timeout, port)
    }

    /// Asks a node something.
    /// - Parameter done: is told the answer and the frame that its records lie in, or nil where
    ///   none came: whether the node did what it was asked is unknown then.
    func ask<Answer: Message>(
        _ node: Int, _ request: some Message, _ api: ApiKey, version: Int16, as type: Answer.Type,
        _ done: @escaping (Answer?, [UInt8]) -> Void
    ) {
        send(request, api, version: version, to: node) { frame in
            guard let frame else { return done(nil, []) }
            let answer = Self.read(frame, api, version) { (reader) throws(CodecError) in
                try Answer(from: &reader, version: version)
            }
            done(answer, frame)
        }
    }

    /// - Parameters:
    ///   - held: nanoseconds that the node may hold its answer back.
    ///   - done: is told the answer's frame, or nil where none came.
    func send(
        _ request: some Message, _ api: ApiKey, version: Int16, to node: Int, held: Int64 = 0,
        _ done: @escaping ([UInt8]?) -> Void
    ) {
        lastCorrelation += 1
        let correlation = lastCorrelation
        var writer = ByteWriter(capacity: 256)
        do throws(CodecError) {
            try writer.writeRequest(
                request, api: api, version: version, correlationID: correlation, clientID: "client")
        } catch {
            preconditionFailure("a request of the simulator's own can be written: \(error)")
        }
        var link = links.removeValue(forKey: node) ?? connect(to: node)
        link.calls.append(Call(correlation: correlation, done: done))
        links[node] = link
        world.network.send(Array(writer.array().dropFirst(4)), from: link.end)
        world.timeline.after(timeout + held) { [weak self] in self?.expire(correlation, at: node) }
    }

    /// An answer's body; nil if it cannot be read.
    static func read<Answer>(
        _ frame: [UInt8], _ api: ApiKey, _ version: Int16,
        _ body: (inout ByteReader) throws(CodecError) -> Answer
    ) -> Answer? {
        frame.withUnsafeBytes { bytes in
            do throws(CodecError) {
                var reader = ByteReader(bytes)
                let header = ResponseHeader.headerVersion(api: api, version: version)
                _ = try ResponseHeader(from: &reader, version: header)
                return try body(&reader)
            } catch {
                return nil
            }
        }
    }

    /// The client is no more: nobody hears of what comes for it.
    func closeAll() {
        for node in links.keys.sorted() {
            if let link = links[node] { world.network.close(link.end) }
        }
        links = [:]
    }

    private func connect(to node: Int) -> Link {
        let address = SocketAddress(host: node, port: port)
        let end = world.network.connect(from: world.clients, to: address, self)
        lastNumber += 1
        end.number = lastNumber
        return Link(end: end)
    }

    private func expire(_ correlation: Int32, at node: Int) {
        guard let link = links[node], link.calls.contains(where: { $0.correlation == correlation })
        else { return }
        world.network.close(link.end)
        end(node)
    }

    private func end(_ node: Int) {
        guard var link = links.removeValue(forKey: node) else { return }
        while let call = link.calls.popFirst() { call.done(nil) }
    }

    func received(_ frame: [UInt8], on end: LinkEnd) {
        let node = links.first { $0.value.end === end }?.key
        guard let node, let call = links[node]?.calls.popFirst() else { return }
        call.done(frame)
    }

    func closed(_ end: LinkEnd, isRefused: Bool) {
        if let node = links.first(where: { $0.value.end === end })?.key { self.end(node) }
    }
}
