internal import MillraceBase
internal import MillraceProtocol
internal import MillraceRecords

/// Reads as consumers do that take only what is committed (KIP-98): the ledger on and on, and
/// compacted partitions from their start to their end. Every second reader asks for uncommitted
/// records of the ledger, and relies on the topic's `millrace.committed.only`.
final class CommittedReader {
    /// A way through a compacted partition.
    private final class Scan {
        let partition: PartitionID
        /// What had the last word on each key when it began.
        let words: [String: Int]
        /// Where the last of them is: it may end there, and not before.
        let end: Int64
        let begun: Int64
        var offset: Int64 = 0
        var found: [String: Int?] = [:]

        init(_ partition: PartitionID, _ words: [String: Int], end: Int64, at time: Int64) {
            (self.partition, self.words, self.end, begun) = (partition, words, end, time)
        }
    }

    private unowned let world: World
    private unowned let ledger: Ledger
    private let links: ClientLinks
    private let number: Int
    private var offsets: [PartitionID: Int64] = [:]
    private var asked: Set<PartitionID> = []
    private var scan: Scan?

    init(_ world: World, _ ledger: Ledger, number: Int) {
        (self.world, self.ledger, self.number) = (world, ledger, number)
        links = ClientLinks(world)
    }

    /// Asks for what follows, unless it has asked already.
    func read(_ partition: PartitionID) {
        guard asked.insert(partition).inserted else { return }
        let offset = offsets[partition] ?? 0
        fetch(partition, from: offset) { [unowned self] answer, frame in
            asked.remove(partition)
            guard let answer else { return }
            offsets[partition] = take(answer, frame, partition, from: offset) {
                [unowned self] _, value in
                guard let value else {
                    return world.violated("records are not corrupted", "\(partition)")
                }
                ledger.history.read(value, in: partition, by: number)
            }
        }
    }

    /// Goes on through a compacted partition, or begins with another.
    func look(at partition: PartitionID) {
        if let scan, world.timeline.now - scan.begun < Ledger.scanMax { return }
        let words = ledger.history.lastWords().filter { Ledger.partition(of: $0.key) == partition }
        let end = words.values.compactMap { ledger.history.transactions[$0].place }.max() ?? -1
        let scan = Scan(partition, words, end: end, at: world.timeline.now)
        self.scan = scan
        go(on: scan)
    }

    private func go(on scan: Scan) {
        // Deletions may be gone that it has not seen yet.
        guard self.scan === scan, world.timeline.now - scan.begun < Ledger.scanMax else { return }
        fetch(scan.partition, from: scan.offset) { [unowned self] answer, frame in
            guard let answer, let found = answer.responses.first?.partitions.first else {
                return world.timeline.after(20 * Plan.ms) { [weak self] in self?.go(on: scan) }
            }
            let next = take(answer, frame, scan.partition, from: scan.offset) { key, value in
                if let key { scan.found[key] = .some(value) }
            }
            let isOver = next == scan.offset && next >= found.lastStableOffset
            scan.offset = next
            // A marker may be on its way, and a new leader learn late what is committed.
            guard isOver, next > scan.end else { return go(on: scan) }
            self.scan = nil
            guard world.timeline.now - scan.begun < Ledger.scanMax else { return }
            ledger.history.scanned(scan.partition, scan.found, since: scan.words)
        }
    }

    private func isUnfiltered(_ partition: PartitionID) -> Bool {
        !number.isMultiple(of: 2) && partition.topic == Ledger.topic
    }

    private func fetch(
        _ partition: PartitionID, from offset: Int64,
        _ done: @escaping (FetchResponse?, [UInt8]) -> Void
    ) {
        guard let leader = ledger.guide.leader(of: partition) else {
            ledger.guide.refresh()
            return done(nil, [])
        }
        var request = FetchRequest(of: partition, epoch: leader.epoch, from: offset, waitMs: 0)
        request.isolationLevel = isUnfiltered(partition) ? 0 : 1
        links.ask(leader.node, request, .fetch, version: 12, as: FetchResponse.self) {
            [unowned self] answer, frame in
            guard let found = answer?.responses.first?.partitions.first, found.errorCode == 0 else {
                ledger.guide.refresh()
                return done(nil, [])
            }
            done(answer, frame)
        }
    }

    /// Passes over what is aborted, as the answer says.
    /// - Returns: where to read on.
    private func take(
        _ answer: FetchResponse, _ frame: [UInt8], _ partition: PartitionID, from offset: Int64,
        _ body: (_ key: String?, _ value: Int?) -> Void
    ) -> Int64 {
        var next = offset
        var later = (answer.responses.first?.partitions.first?.abortedTransactions ?? [])
            .sorted { $0.firstOffset > $1.firstOffset }
        var aborted: Set<Int64> = []
        do {
            try answer.withBatches(in: frame) { header, batch in
                while let first = later.last, first.firstOffset <= header.lastOffset.rawValue {
                    aborted.insert(first.producerId)
                    later.removeLast()
                }
                defer { next = max(next, header.nextOffset.rawValue) }
                if header.attributes.isControl {
                    aborted.remove(header.producerID)
                    return
                }
                guard isUnfiltered(partition) || !aborted.contains(header.producerID) else {
                    return
                }
                let payload = UnsafeRawBufferPointer(rebasing: batch[RecordBatchHeader.size...])
                var records = RecordIterator(payload: payload, count: header.recordCount)
                while let record = try records.next() {
                    guard header.baseOffset.rawValue + Int64(record.offsetDelta) >= offset else {
                        continue
                    }
                    body(
                        record.key.map { String(decoding: $0, as: UTF8.self) },
                        record.value.flatMap(Ledger.number))
                }
            }
        } catch {
            world.violated(
                "fetched records can be decoded", "\(partition) from offset \(offset): \(error)")
        }
        return next
    }
}
