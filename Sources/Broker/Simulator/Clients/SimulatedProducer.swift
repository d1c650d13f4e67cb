internal import MillraceBase
internal import MillraceProtocol
internal import MillraceRecords

/// An idempotent producer that never gives up. Some batches of a partition may be on their way
/// together; after a failure all that are not acknowledged are sent again, in order, with the
/// sequences that they had.
final class SimulatedProducer {
    private struct Batch {
        var marks: [Mark]
        var sequence: Int32
        var isAcknowledged = false
    }

    /// What is sent to one partition.
    private struct Queue {
        var batches = Deque<Batch>()
        /// Sequence of the first batch that has not been sent since the last failure.
        var next: Int32 = 0
        var end: Int32 = 0
        var onTheWay = 0
        /// Where that is.
        var node = -1
        var hasFailed = false
        var retryAt: Int64 = 0
        var failures = 0

        mutating func acknowledge(_ sequence: Int32) {
            for index in batches.indices where batches[index].sequence == sequence {
                batches[index].isAcknowledged = true
            }
            while batches.first?.isAcknowledged == true { _ = batches.popFirst() }
        }
    }

    private unowned let world: World
    private let number: UInt16
    private let guide: ClusterGuide
    private let histories: Histories
    private let links: ClientLinks
    private var producerID: Int64?
    private var queues: [PartitionID: Queue] = [:]
    private let onTheWayMax: Int
    private static let waitingMax = 20
    private static let retryDelay: Int64 = 20_000_000

    init(_ world: World, number: UInt16, guide: ClusterGuide, histories: Histories) {
        (self.world, self.number, self.guide) = (world, number, guide)
        self.histories = histories
        links = ClientLinks(world)
        onTheWayMax = world.random.pick([1, 5])
        askForID()
    }

    /// Batches that are not acknowledged.
    var waiting: [PartitionID] {
        queues.keys.filter { queues[$0]?.batches.isEmpty == false }.sorted()
    }

    private func askForID() {
        var request = InitProducerIdRequest()
        request.transactionalId = nil
        let node = Int.random(in: world.nodes.indices, using: &world.random)
        links.ask(node, request, .initProducerId, version: 4, as: InitProducerIdResponse.self) {
            [unowned self] answer, _ in
            if let answer, answer.errorCode == 0 {
                producerID = answer.producerId
                return queues.keys.sorted().forEach(send)
            }
            world.timeline.after(Self.retryDelay) { [weak self] in self?.askForID() }
        }
    }

    /// Some records for a partition, unless too many wait already.
    func produce(to partition: PartitionID) {
        var queue = queues.removeValue(forKey: partition) ?? Queue()
        if queue.batches.count < Self.waitingMax {
            let count = Int32.random(in: 1...3, using: &world.random)
            let marks = (queue.end..<queue.end + count).map {
                Mark(producer: number, count: UInt32($0))
            }
            queue.batches.append(Batch(marks: marks, sequence: queue.end))
            queue.end += count
        }
        queues[partition] = queue
        send(partition)
    }

    private func send(_ partition: PartitionID) {
        guard let producerID, var queue = queues.removeValue(forKey: partition) else { return }
        defer { queues[partition] = queue }
        if queue.hasFailed {
            // What is still on its way comes back before anything is sent again.
            guard queue.onTheWay == 0, queue.retryAt <= world.timeline.now else { return }
            queue.hasFailed = false
            queue.next = queue.batches.first?.sequence ?? queue.end
        }
        guard let leader = guide.leader(of: partition) else {
            guide.refresh()
            return retry(partition, &queue)
        }
        // What another leader was given comes back first: if it was lost, its successors would be
        // there before it.
        guard queue.onTheWay == 0 || queue.node == leader.node else { return }
        queue.node = leader.node
        // Leaders know a producer's last five batches: a repeat is none older than those.
        for batch in queue.batches.prefix(onTheWayMax) where batch.sequence >= queue.next {
            guard queue.onTheWay < onTheWayMax else { return }
            queue.onTheWay += 1
            queue.next = batch.sequence + Int32(batch.marks.count)
            if !batch.isAcknowledged {
                send(batch, of: producerID, to: partition, at: leader.node)
            } else {
                queue.onTheWay -= 1
            }
        }
    }

    private func retry(_ partition: PartitionID, _ queue: inout Queue) {
        queue.hasFailed = true
        let delay = Self.retryDelay << Int64(min(queue.failures / onTheWayMax, 5))
        queue.failures += 1
        queue.retryAt = world.timeline.now + delay
        world.timeline.after(delay) { [weak self] in self?.send(partition) }
    }

    private func send(
        _ batch: Batch, of producerID: Int64, to partition: PartitionID, at node: Int
    ) {
        var builder = BatchBuilder(
            producer: BatchProducer(id: producerID, epoch: 0, baseSequence: batch.sequence))
        let time = HostClock.timestamp(at: world.timeline.now)
        for mark in batch.marks {
            builder.append(timestamp: time, key: nil as [UInt8]?, value: mark.bytes)
        }
        var request = ProduceRequest()
        // Both values promise the same.
        request.acks = number.isMultiple(of: 2) ? -1 : 1
        request.timeoutMs = 1000
        var data = ProduceRequest.TopicData()
        data.name = partition.topic
        var item = ProduceRequest.TopicData.PartitionData()
        (item.index, item.records) = (partition.index, .bytes(builder.finish(codec: .none)))
        data.partitionData = [item]
        request.topicData = [data]
        world.record.detail("send \(partition) \(number):\(batch.sequence) to \(node)")
        links.ask(node, request, .produce, version: 9, as: ProduceResponse.self) {
            [unowned self] answer, _ in
            let result = answer?.responses.first?.partitionResponses.first
            answered(batch, partition, result)
        }
    }

    private func answered(
        _ batch: Batch, _ partition: PartitionID,
        _ result: ProduceResponse.Response.PartitionResponse?
    ) {
        guard var queue = queues.removeValue(forKey: partition) else { return }
        queue.onTheWay -= 1
        let code = result.map { ErrorCode(rawValue: $0.errorCode) }
        if let result, code == ErrorCode.none || code == .duplicateSequenceNumber {
            world.record.detail("produced \(partition) \(number):\(batch.sequence)")
            histories.acknowledged(batch.marks, at: result.baseOffset, in: partition)
            queue.acknowledge(batch.sequence)
            queue.failures = 0
        } else {
            world.record.detail(
                "produce \(partition) \(number):\(batch.sequence): \(code?.description ?? "lost")")
            guide.refresh()
            retry(partition, &queue)
        }
        queues[partition] = queue
        send(partition)
    }
}
