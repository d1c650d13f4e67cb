internal import BrokerProtocol
internal import Metadata
internal import MillraceBase
internal import MillraceProtocol
internal import Settings

/// What a shard asks of other brokers beside the logs of partitions, which `ReplicaFetchers`
/// follows. Who asks is told once, and decides whether to ask again.
final class PeerCalls {
    typealias Response = (frame: UnsafeRawBufferPointer, version: Int16)

    /// Reads an answer, or nil if there is none, and tells it.
    private var waiting: [PeerTicket: (Shard, Response?) -> Void] = [:]

    /// So many calls may wait for answers: who asks more is told at once that there is none.
    static let waitingMax = 10_000

    /// Asks another broker at its listener for brokers.
    /// - Parameters:
    ///   - timeout: so long without an answer ends the connection, and what waits behind with it.
    ///   - then: is told the answer; nil if there is none, or if the node is not known, is fenced
    ///     or cannot be reached. It may be told before this returns.
    func ask<Answer: Message>(
        _ node: NodeID, _ message: some Message, api: ApiKey, version: Int16, oldest: Int16? = nil,
        timeout: Duration, _ shard: Shard, then: @escaping (Shard, Answer?) -> Void
    ) {
        send(node, message, api: api, version: version, oldest: oldest, timeout: timeout, shard) {
            shard, response in
            guard let (frame, version) = response else { return then(shard, nil) }
            then(shard, Self.read(frame, api, version, from: node, shard))
        }
    }

    /// Like `ask`, but passes on the response's frame, which contains its records.
    func send(
        _ node: NodeID, _ message: some Message, api: ApiKey, version: Int16, oldest: Int16? = nil,
        timeout: Duration, _ shard: Shard, then: @escaping (Shard, Response?) -> Void
    ) {
        let ticket = PeerTicket(shard.newOperation())
        // A node whose life has ended may never answer, and only a later life leads again. But who
        // asks whether it still leads itself cannot trust what it knows of the others.
        let isGone = shard.view?.image.brokers[node]?.isFenced ?? true
        guard waiting.count < Self.waitingMax, !isGone || api == .offsetForLeaderEpoch,
            let address = shard.peerAddress(of: node),
            let call = PeerCall(
                ticket, to: address, Self.channel(of: api, message), message, api: api,
                version: version, oldest: oldest, from: shard.identity.settings.nodeID,
                timeout: timeout)
        else { return then(shard, nil) }
        waiting[ticket] = then
        shard.effects.append(.call(call))
    }

    /// A marker is answered once it is committed, which may take long where replicas are away, as
    /// is what joins a transaction.
    private static func channel(of api: ApiKey, _ message: some Message) -> PeerChannel {
        switch api {
        case .addPartitionsToTxn:
            .additions(
                of: (message as? AddPartitionsToTxnRequest)?.transactions.first?.transactionalId
                    ?? "")
        case .writeTxnMarkers: .markers
        case .offsetForLeaderEpoch: .leadership
        case .initializeShareGroupState, .readShareGroupState, .writeShareGroupState,
            .deleteShareGroupState, .readShareGroupStateSummary:
            .shareState
        case .fetch where (message as? FetchRequest)?.isRepair == true: .repairs
        case .fetch, .listOffsets: .schemas
        default: .transactions
        }
    }

    private static func read<Answer: Message>(
        _ frame: UnsafeRawBufferPointer, _ api: ApiKey, _ version: Int16, from node: NodeID,
        _ shard: Shard
    ) -> Answer? {
        do throws(CodecError) {
            return try PeerCall.read(Answer.self, from: frame, api: api, version: version)
        } catch {
            shard.log.warn(
                "cannot decode a response from another broker", code: "peer.answer",
                [
                    "node": LogValue(node.rawValue), "api": .text(api.name),
                    "cause": .text("\(error)"),
                ])
            return nil
        }
    }

    /// - Parameter response: nil if there will be no answer.
    /// - Returns: false if the call was not made here.
    func answered(
        _ ticket: PeerTicket, _ response: Response?, _ shard: Shard
    ) -> Bool {
        guard let told = waiting.removeValue(forKey: ticket) else { return false }
        told(shard, response)
        return true
    }
}

extension Shard {
    /// Where another broker is reached by its own kind.
    func peerAddress(of node: NodeID) -> PeerAddress? {
        view?.image.brokers[node].flatMap(peerAddress)
    }

    /// Ends the connections to brokers whose lives have ended. One that lost its power never says
    /// so: what it was asked, a transaction's end perhaps, would wait for its whole time-out while
    /// others lead already.
    func disconnectGone(since former: MetadataView) {
        guard let brokers = view?.image.brokers else { return }
        for (node, broker) in former.image.brokers.sorted(by: { $0.key < $1.key })
        where node != identity.settings.nodeID {
            let now = brokers[node]
            guard now?.epoch != broker.epoch || now?.isFenced == true && !broker.isFenced else {
                continue
            }
            if let address = peerAddress(broker) { effects.append(.disconnect(address)) }
        }
    }

    private func peerAddress(_ broker: BrokerImage) -> PeerAddress? {
        broker.endpoint(listener: identity.settings.interBrokerListener).map {
            PeerAddress(.brokers, host: $0.host, port: $0.port)
        }
    }
}
