internal import MillraceBase
internal import MillraceProtocol
internal import MillraceRecords

/// Reads partitions from their first record on, and sees each offset once and in order, and each
/// producer's records once and in order.
final class SimulatedReader {
    /// Where it is in one partition.
    private struct Position {
        var offset: Int64 = 0
        /// By producer: the count that its next record has.
        var next: [UInt16: UInt32] = [:]
        var isAsked = false
    }

    private unowned let world: World
    private let guide: ClusterGuide
    private let histories: Histories
    private let links: ClientLinks
    private var positions: [PartitionID: Position] = [:]

    init(_ world: World, guide: ClusterGuide, histories: Histories) {
        (self.world, self.guide, self.histories) = (world, guide, histories)
        links = ClientLinks(world)
    }

    func offset(in partition: PartitionID) -> Int64 { positions[partition]?.offset ?? 0 }

    /// Asks for what follows, unless it has asked already.
    func read(_ partition: PartitionID) {
        if positions[partition] == nil { positions[partition] = Position() }
        guard positions[partition]?.isAsked == false else { return }
        guard let leader = guide.leader(of: partition) else { return guide.refresh() }
        positions[partition]?.isAsked = true
        // One that waits holds up what is behind it on the connection.
        let waits = world.random.next() % 8 == 0
        let request = FetchRequest(
            of: partition, epoch: leader.epoch, from: offset(in: partition), waitMs: waits ? 20 : 0)
        links.ask(leader.node, request, .fetch, version: 12, as: FetchResponse.self) {
            [unowned self] answer, frame in
            positions[partition]?.isAsked = false
            guard let found = answer?.responses.first?.partitions.first, found.errorCode != 1
            else {
                if answer?.responses.first?.partitions.first != nil {
                    world.violated(
                        "a consumer's position stays in range",
                        "\(partition) at \(offset(in: partition)) is out of range")
                }
                return guide.refresh()
            }
            guard found.errorCode == 0 else { return guide.refresh() }
            if let answer { take(answer, frame, partition) }
        }
    }

    /// Asks where a partition ends: no leader tells less than a client knows already (KIP-207).
    func askEnd(of partition: PartitionID) {
        guard let leader = guide.leader(of: partition) else { return guide.refresh() }
        let least = histories.end(of: partition)
        var asked = ListOffsetsRequest.Topic.Partition()
        (asked.partitionIndex, asked.currentLeaderEpoch) = (partition.index, leader.epoch)
        asked.timestamp = -1
        var topic = ListOffsetsRequest.Topic()
        (topic.name, topic.partitions) = (partition.topic, [asked])
        var request = ListOffsetsRequest()
        request.topics = [topic]
        links.ask(leader.node, request, .listOffsets, version: 7, as: ListOffsetsResponse.self) {
            [unowned self] answer, _ in
            guard let found = answer?.topics.first?.partitions.first, found.errorCode == 0 else {
                return guide.refresh()
            }
            if found.offset < least {
                world.violated(
                    "the latest offset never decreases",
                    "\(partition): \(found.offset) after \(least)")
            }
            histories.told(end: found.offset, of: partition)
        }
    }

    private func take(_ answer: FetchResponse, _ frame: [UInt8], _ partition: PartitionID) {
        do {
            try answer.withBatches(in: frame) { header, batch in
                let payload = UnsafeRawBufferPointer(rebasing: batch[RecordBatchHeader.size...])
                var records = RecordIterator(payload: payload, count: header.recordCount)
                var offset = header.baseOffset.rawValue
                while let record = try records.next() {
                    take(Mark(record.value), at: offset, partition)
                    offset += 1
                }
            }
        } catch {
            world.violated(
                "fetched records can be decoded",
                "\(partition) from offset \(offset(in: partition)): \(error): "
                    + world.replicas.description(of: "\(partition)"))
        }
    }

    private func take(_ mark: Mark?, at offset: Int64, _ partition: PartitionID) {
        guard var position = positions[partition], offset >= position.offset else { return }
        guard let mark else {
            return world.violated("records are not corrupted", "\(partition) at \(offset)")
        }
        guard offset == position.offset else {
            return world.violated(
                "offsets have no gaps", "\(partition): \(offset) after \(position.offset - 1)")
        }
        let next = position.next[mark.producer] ?? 0
        guard mark.count == next else {
            return world.violated(
                "a producer's records appear exactly once and in order",
                "\(partition) at \(offset): found \(mark), expected \(mark.producer):\(next)")
        }
        position.next[mark.producer] = next + 1
        position.offset += 1
        positions[partition] = position
        histories.read(mark, at: offset, in: partition)
    }
}
