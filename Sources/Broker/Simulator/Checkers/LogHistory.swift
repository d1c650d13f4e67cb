internal import Broker
internal import Metadata
internal import MillraceBase
internal import MillraceRecords
internal import Replication
internal import Storage

/// Every replica's log is equal below the high watermark, byte for byte: what one of them has there
/// all others have, now and later.
final class LogHistory {
    /// How far a life's replica was looked at.
    private struct Replica: Hashable {
        var node: NodeID
        var partition: TopicPartition
    }

    private unowned let world: World
    /// What tells a batch from another: its epoch stands where its own sum does not reach.
    private struct Print: Equatable {
        var epoch: Int32
        var sum: UInt32
    }

    /// Each committed batch, by its first offset.
    private var batches: [TopicPartition: [Int64: Print]] = [:]
    private var checked: [Replica: Offset] = [:]
    private var remoteChecked: [Replica: Offset] = [:]

    init(_ world: World) { self.world = world }

    /// The node's logs are read again from their start: it lives anew.
    func forget(_ node: NodeID) {
        checked = checked.filter { $0.key.node != node }
        remoteChecked = remoteChecked.filter { $0.key.node != node }
    }

    /// Looks at what has been committed since the last time.
    func check() {
        defer { if world.plan.workload == .transactions { compareLastWords() } }
        // What a damaged disk has is nobody's: others must never have it.
        for node in world.nodes where !node.isDamaged {
            guard let process = node.process, process.isRunning else { continue }
            for shard in process.shards {
                for partition in shard.shard.replicas.all { check(partition, of: node.id) }
            }
        }
    }

    /// However differently its replicas were cleaned, a compacted partition has the same keys and
    /// values on all of them.
    private func compareLastWords() {
        var replicas: [TopicPartition: [(node: NodeID, partition: Partition)]] = [:]
        for node in world.nodes where !node.isDamaged {
            for shard in node.process?.shards ?? [] {
                for partition in shard.shard.replicas.all where partition.log.config.compacts {
                    replicas[partition.id, default: []].append((node.id, partition))
                }
            }
        }
        for (_, replicas) in replicas.sorted(by: {
            $0.value[0].partition.name < $1.value[0].partition.name
        }) {
            compareLastWords(replicas)
        }
    }

    private func compareLastWords(_ replicas: [(node: NodeID, partition: Partition)]) {
        let (first, one) = replicas[0]
        // All is committed, and nobody lacks any of it.
        let isSettled = replicas.allSatisfy {
            $0.partition.endOffset == one.endOffset
                && $0.partition.highWatermark == one.endOffset
        }
        guard isSettled, !world.replicas.isGivenUp(one.name) else { return }
        do {
            let words = try LastWords(of: one).living
            for (node, other) in replicas.dropFirst() {
                let others = try LastWords(of: other).living
                let keys = Set(words.keys).union(others.keys).filter { words[$0] != others[$0] }
                guard let key = keys.min(by: { $0.lexicographicallyPrecedes($1) }) else { continue }
                world.violated(
                    "a compacted log keeps the latest value of every key",
                    "\(one.name), \(String(decoding: key, as: UTF8.self)): "
                        + "\(String(describing: words[key])) on \(first), "
                        + "\(String(describing: others[key])) on \(node)")
            }
        } catch {
            world.record.note("\(one.name) cannot be read: \(error)")
        }
    }

    private func check(_ partition: Partition, of node: NodeID) {
        // Each replica cleans its log at its own time.
        if world.plan.workload == .transactions, partition.log.config.compacts { return }
        if world.replicas.isGivenUp(partition.name) { return }
        let replica = Replica(node: node, partition: partition.id)
        let end = min(partition.highWatermark, partition.endOffset)
        var next = max(checked[replica] ?? .zero, partition.startOffset)
        if partition.log.isTiered {
            checkRemote(partition, of: node, from: remoteChecked[replica] ?? .zero)
            remoteChecked[replica] = partition.log.localStartOffset
            next = max(next, partition.log.localStartOffset)
        }
        do {
            while next < end {
                guard
                    let slice = try partition.read(
                        from: next, maxBytes: 1 << 20, minOneBatch: true, as: .replica)
                else { break }
                let reached = try slice.bytes().withUnsafeBytes { bytes in
                    try check(bytes, partition, node, from: next, to: end)
                }
                if reached == next { break }
                next = reached
            }
            checked[replica] = next
        } catch {
            // A directory that failed is no replica any more.
            world.record.note("\(partition.name) of \(node) cannot be read: \(error)")
        }
    }

    /// The store has every batch that a replica has deleted locally. No tiered record expires.
    private func checkRemote(_ partition: Partition, of node: NodeID, from start: Offset) {
        let end = partition.log.localStartOffset
        guard start < end, world.metadata.newest?.topics[partition.id.topic] != nil else { return }
        let remote = RemotePartition(partition.id, in: world.store.snapshot())
        var next = start
        do {
            let coverage = RemoteCoverage(
                try remote.list().segments, epochs: partition.log.epochStarts,
                from: partition.startOffset)
            while next < end {
                guard let span = coverage.span(at: next),
                    case let index = try remote.index(of: span.segment),
                    let number = index.chunk(at: next),
                    let found = try remote.read(index.chunks[number], of: span.segment)
                        .read(from: next, upTo: min(end, span.offsets.upperBound), maxBytes: .max)
                else { throw RemoteFault("offset \(next.rawValue) is missing") }
                next = try found.slice.bytes().withUnsafeBytes {
                    try check($0, partition, node, from: next, to: end)
                }
            }
        } catch {
            world.violated(
                "the remote store has all records below a local start",
                "\(partition.name) on \(node): \(error)")
        }
    }

    private func check(
        _ bytes: UnsafeRawBufferPointer, _ partition: Partition, _ node: NodeID, from start: Offset,
        to end: Offset
    ) throws -> Offset {
        var next = start
        var iterator = BatchIterator(bytes)
        while let (header, batch) = try iterator.next() {
            let after = Offset(header.lastOffset.rawValue + 1)
            guard after <= end else { break }
            let print = Print(
                epoch: header.leaderEpoch.rawValue,
                sum: crc32c(UnsafeRawBufferPointer(rebasing: batch[16...])))
            let first = header.baseOffset.rawValue
            if let known = batches[partition.id, default: [:]].updateValue(print, forKey: first),
                known != print
            {
                world.violated(
                    "logs are equal below the high watermark",
                    "\(partition.name) at \(first): \(print) on \(node), expected \(known): "
                        + world.replicas.description(of: partition.name))
            }
            next = after
        }
        return next
    }
}
