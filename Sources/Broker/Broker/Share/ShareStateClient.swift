internal import BrokerProtocol
internal import Coordinators
internal import MillraceAuth
internal import MillraceBase
internal import MillraceProtocol
internal import Settings

/// Sends a shard's calls to the share coordinators. It retries each one until
/// `share.coordinator.write.timeout.ms` has passed.
final class ShareStateClient {
    typealias Completion = (Shard, ShareStateResult) -> Void

    private struct Pending {
        let call: ShareStateCall
        let deadline: Instant
        let completion: Completion
        var timer: TimerID?
    }

    /// The calls that can share a request. One request of a lane is in flight at a time.
    private struct Lane: Hashable {
        let node: NodeID
        let group: ExactName
        let operation: ShareStateCall.Operation
    }

    private static let retryDelay = Duration.milliseconds(50)

    private var pending: [UInt64: Pending] = [:]
    /// The calls that wait behind each lane's request.
    private var lanes: [Lane: [UInt64]] = [:]
    private var nextCreation = Instant.zero

    static func timeout(_ shard: Shard) -> Duration {
        .milliseconds(shard.identity.settings.config.int("share.coordinator.write.timeout.ms"))
    }

    /// - Parameter completion: is called once, after this function has returned.
    func send(_ call: ShareStateCall, _ shard: Shard, completion: @escaping Completion) {
        let id = shard.newOperation()
        pending[id] = Pending(
            call: call, deadline: shard.now.instant + Self.timeout(shard), completion: completion)
        attempt(id, shard)
    }

    /// Reports the results of several calls together, in their order.
    func send(
        all calls: [ShareStateCall], _ shard: Shard,
        completion: @escaping (Shard, [ShareStateResult]) -> Void
    ) {
        guard !calls.isEmpty else { return shard.shares.enqueue { completion($0, []) } }
        var results = calls.map { _ in ShareStateResult() }
        var remaining = calls.count
        for (index, call) in calls.enumerated() {
            send(call, shard) { shard, result in
                results[index] = result
                remaining = remaining - 1
                if remaining == 0 { completion(shard, results) }
            }
        }
    }

    func tick(_ id: UInt64, _ shard: Shard) {
        guard let deadline = pending[id]?.deadline else { return }
        guard deadline <= shard.now.instant else { return attempt(id, shard) }
        finish(id, .failed(.coordinatorNotAvailable), shard)
    }

    private func attempt(_ id: UInt64, _ shard: Shard) {
        guard let entry = pending[id] else { return }
        schedule(id, at: entry.deadline, shard)
        let call = entry.call
        let key = entry.call.key.coordinatorKey
        guard let node = coordinator(of: key, shard) else {
            return received(.failed(.coordinatorNotAvailable), for: id, shard)
        }
        guard node != shard.identity.settings.nodeID else {
            return shard.shares.requests.ask([(key, call)], shard) { [self] shard, results in
                received(results[0], for: id, shard)
            }
        }
        let lane = Lane(node: node, group: call.key.group, operation: call.operation)
        if lanes[lane] == nil { shard.shares.enqueue { [self] in flush(lane, $0) } }
        lanes[lane, default: []].append(id)
    }

    private func coordinator(of key: String, _ shard: Shard) -> NodeID? {
        let topic = InternalTopic.shareGroupState
        guard let entry = shard.topics.entry(named: topic) else {
            if nextCreation <= shard.now.instant {
                nextCreation = shard.now.instant + .seconds(1)
                shard.control(.createTopics(names: [topic], caller: .node))
            }
            return nil
        }
        let partition = Hashes.coordinatorPartition(key, count: Int32(entry.partitions.count))
        let leader = entry.partitions[Int(partition)].leader
        return leader == .none ? nil : leader
    }

    private func flush(_ lane: Lane, _ shard: Shard) {
        // A response has one result for each partition, so a second call for it must wait.
        var batch: [(id: UInt64, call: ShareStateCall)] = []
        var seen: Set<TopicPartition> = []
        lanes[lane] = lanes[lane]?.filter { id in
            guard let call = pending[id]?.call else { return false }
            guard seen.insert(call.key.partition).inserted else { return true }
            batch.append((id, call))
            return false
        }
        guard !batch.isEmpty else { return lanes[lane] = nil }
        func ask<Request: ShareStateRequest>(_: Request.Type) {
            shard.peerCalls.ask(
                lane.node, Request(group: lane.group.text, batch.map(\.call)), api: Request.api,
                version: Request.schema.versions.upperBound, oldest: 0,
                timeout: Self.timeout(shard), shard
            ) { [self] (shard, response: Request.Response?) in
                let results = response?.byPartition ?? [:]
                for (id, call) in batch {
                    received(
                        results[call.key.partition] ?? .failed(.coordinatorNotAvailable), for: id,
                        shard)
                }
                shard.shares.enqueue { [self] in flush(lane, $0) }
            }
        }
        switch lane.operation {
        case .initialize: ask(InitializeShareGroupStateRequest.self)
        case .read: ask(ReadShareGroupStateRequest.self)
        case .write: ask(WriteShareGroupStateRequest.self)
        case .delete: ask(DeleteShareGroupStateRequest.self)
        case .summarize: ask(ReadShareGroupStateSummaryRequest.self)
        }
    }

    private func received(_ result: ShareStateResult, for id: UInt64, _ shard: Shard) {
        switch result.code {
        case .notCoordinator, .coordinatorNotAvailable, .coordinatorLoadInProgress,
            .unknownTopicOrPartition:
            schedule(id, at: shard.now.instant + Self.retryDelay, shard)
        default: finish(id, result, shard)
        }
    }

    private func schedule(_ id: UInt64, at time: Instant, _ shard: Shard) {
        guard let entry = pending[id] else { return }
        if let timer = entry.timer { shard.upkeep.timers.cancel(timer) }
        pending[id]?.timer = shard.upkeep.timers.schedule(.share(.stateCall(id)), at: time)
    }

    private func finish(_ id: UInt64, _ result: ShareStateResult, _ shard: Shard) {
        guard let entry = pending.removeValue(forKey: id) else { return }
        if let timer = entry.timer { shard.upkeep.timers.cancel(timer) }
        shard.shares.enqueue { entry.completion($0, result) }
    }
}
