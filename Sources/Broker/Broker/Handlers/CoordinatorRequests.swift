internal import Coordinators
internal import MillraceBase
internal import MillraceProtocol

/// Requests of a shard's connections that wait for coordinators, on whatever shard these are.
final class CoordinatorRequests<Machine: ShardCoordinator> {
    /// One request: what finishes it once all answers are here.
    private struct Waiting {
        var remaining: Int
        var answers: [Machine.Response?]
        let finish: (Shard, [Machine.Response]) -> Void
    }

    private var waiting: [UInt64: Waiting] = [:]

    /// Asks the coordinators of what these keys name, and calls `finish` with the answers, in
    /// order, when all are there.
    func ask(
        _ requests: [(key: String, Machine.Event.Request)], _ shard: Shard,
        finish: @escaping (Shard, [Machine.Response]) -> Void
    ) {
        guard !requests.isEmpty else { return finish(shard, []) }
        let operation = begin(requests.count, shard, finish)
        for (part, (key, request)) in requests.enumerated() {
            let asker = CoordinatorAsker(
                shard: shard.identity.index, operation: operation, part: part)
            let entry = shard.topics.coordinatorPartition(of: key, in: Machine.topic)
            guard let partition = entry?.id.index, let owner = entry?.shard else {
                answered(
                    CoordinatorAnswer(asker: asker, response: .failed(.notCoordinator)), shard)
                continue
            }
            let call = CoordinatorCall<Machine>(
                partition: partition, asker: asker, request: request)
            shard.post(owner, Machine.message(call))
        }
    }

    /// Asks all coordinators of this node, a shard at a time.
    func askAll(
        _ request: Machine.Event.Request, _ shard: Shard,
        finish: @escaping (Shard, [Machine.Response]) -> Void
    ) {
        let operation = begin(shard.identity.count, shard, finish)
        for owner in 0..<shard.identity.count {
            let asker = CoordinatorAsker(
                shard: shard.identity.index, operation: operation, part: owner)
            let call = CoordinatorCall<Machine>(partition: nil, asker: asker, request: request)
            shard.post(owner, Machine.message(call))
        }
    }

    /// Something waits for a number of answers, each given to `answered`.
    func begin(
        _ count: Int, _ shard: Shard, _ finish: @escaping (Shard, [Machine.Response]) -> Void
    ) -> UInt64 {
        let operation = shard.newOperation()
        waiting[operation] = Waiting(
            remaining: count, answers: Array(repeating: nil, count: count), finish: finish)
        return operation
    }

    /// A coordinator has answered.
    func answered(_ answer: CoordinatorAnswer<Machine>, _ shard: Shard) {
        let id = answer.asker.operation
        guard var operation = waiting.removeValue(forKey: id) else { return }
        operation.answers[answer.asker.part] = answer.response
        operation.remaining -= 1
        if operation.remaining == 0 {
            operation.finish(shard, operation.answers.compactMap { $0 })
        } else {
            waiting[id] = operation
        }
    }
}
