internal import Coordinators
internal import MillraceBase
internal import MillraceProtocol
internal import Settings

/// Asks all transaction coordinators which partitions some producers have in their transactions.
///
/// A partition knows only the producer id, so the transactional id is found with ListTransactions.
/// That response does not show which coordinators it covers. To prove that it covers all, each
/// coordinator must also answer DescribeTransactions for a probe id, before and after the listing.
final class TransactionCensus {
    /// The partitions of each producer's transaction.
    typealias Result = [Int64: Set<NamedPartition>]

    private static let timeout = Duration.seconds(10)

    private let producers: Set<Int64>
    private let finish: (Shard, Result?) -> Void
    private var remaining: Int
    private var result: Result? = [:]

    private init(producers: Set<Int64>, nodes: Int, finish: @escaping (Shard, Result?) -> Void) {
        self.producers = producers
        remaining = nodes
        self.finish = finish
    }

    /// - Parameter finish: is called with nil if any coordinator is unavailable.
    static func take(
        of producers: Set<Int64>, _ shard: Shard, finish: @escaping (Shard, Result?) -> Void
    ) {
        guard let probes = probes(shard) else { return finish(shard, nil) }
        let census = TransactionCensus(producers: producers, nodes: probes.count, finish: finish)
        for (node, ids) in probes.sorted(by: { $0.key < $1.key }) {
            census.ask(node, probes: ids, shard)
        }
    }

    /// Returns one transactional id for each partition of `__transaction_state`, by its leader.
    private static func probes(_ shard: Shard) -> [NodeID: [String]]? {
        guard
            let partitions = shard.topics.entry(named: InternalTopic.transactionState)?.partitions,
            !partitions.isEmpty, partitions.allSatisfy({ $0.leader != .none })
        else { return nil }
        var probes: [NodeID: [String]] = [:]
        var missing = Set(partitions.indices)
        var number = 0
        while !missing.isEmpty {
            let id = "millrace-probe-\(number)"
            number += 1
            let partition = Int(Hashes.coordinatorPartition(id, count: Int32(partitions.count)))
            guard missing.remove(partition) != nil else { continue }
            probes[partitions[partition].leader, default: []].append(id)
        }
        return probes
    }

    private func ask(_ node: NodeID, probes: [String], _ shard: Shard) {
        describe(probes, on: node, shard) { [self] shard, before in
            guard before != nil else { return answered(nil, shard) }
            list(on: node, shard) { [self] shard, ids in
                guard let ids else { return answered(nil, shard) }
                describe(probes + ids, on: node, shard) { [self] in answered($1, $0) }
            }
        }
    }

    private func answered(_ part: Result?, _ shard: Shard) {
        if let part { result?.merge(part) { $0.union($1) } } else { result = nil }
        remaining -= 1
        if remaining == 0 { finish(shard, result) }
    }

    private func list(on node: NodeID, _ shard: Shard, then: @escaping (Shard, [String]?) -> Void) {
        var request = ListTransactionsRequest()
        request.producerIdFilters = producers.sorted()
        let received: (Shard, ListTransactionsResponse?) -> Void = { shard, response in
            guard let response, response.errorCode == 0 else { return then(shard, nil) }
            then(shard, response.transactionStates.map(\.transactionalId))
        }
        guard node != shard.identity.settings.nodeID else {
            return shard.transactions.list(request, shard, finish: received)
        }
        shard.peerCalls.ask(
            node, request, api: .listTransactions, version: 0, timeout: Self.timeout, shard,
            then: received)
    }

    private func describe(
        _ ids: [String], on node: NodeID, _ shard: Shard, then: @escaping (Shard, Result?) -> Void
    ) {
        var request = DescribeTransactionsRequest()
        request.transactionalIds = ids
        let received: (Shard, DescribeTransactionsResponse?) -> Void = { shard, response in
            guard let states = response?.transactionStates, states.count == ids.count else {
                return then(shard, nil)
            }
            var found: Result = [:]
            for state in states where state.errorCode != ErrorCode.transactionalIdNotFound.rawValue
            {
                guard state.errorCode == 0 else { return then(shard, nil) }
                for topic in state.topics {
                    found[state.producerId, default: []]
                        .formUnion(topic.partitions.map { NamedPartition(topic.topic, $0) })
                }
            }
            then(shard, found)
        }
        guard node != shard.identity.settings.nodeID else {
            return shard.transactions.describe(request, shard, finish: received)
        }
        shard.peerCalls.ask(
            node, request, api: .describeTransactions, version: 0, timeout: Self.timeout, shard,
            then: received)
    }
}
