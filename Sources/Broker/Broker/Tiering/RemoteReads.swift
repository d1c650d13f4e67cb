internal import MillraceBase
internal import Replication
internal import Storage

/// Serves a shard's fetches of remote records from a cache in memory, and reads ahead.
final class RemoteReads {
    /// The result of a read.
    enum Outcome {
        case records(LogSlice, end: Offset, aborted: [AbortedTransaction])
        /// The partition wakes its readers when a download ends.
        case loading
        case failed
        /// There are no batches before this offset.
        case skip(to: Offset)
    }

    private struct Key: Hashable {
        let segment: RemoteSegment
        /// Nil for the segment's index.
        let chunk: Int?
    }

    private enum Content: Sendable {
        case loading, failed
        case index(RemoteIndex)
        case chunk(RemoteChunk)
    }

    private struct Entry {
        var content = Content.loading
        var byteCount: Int
        /// From then on, another download may take its place.
        var evictableAt = Instant.distantFuture
        let number: UInt64
    }

    private static let readAhead = 4
    private static let entriesMax = 1024
    /// How long an entry is kept for its reader, and how long a failure is remembered.
    private static let holdTime = Duration.seconds(1)
    private static let idleTime = Duration.seconds(10)

    private let jobs: RemoteJobs
    private let capacity: Int
    private var entries: [Key: Entry] = [:]
    private var byteCount = 0
    /// Partitions whose readers wait for room in the cache.
    private var starved: Set<TopicPartition> = []
    private(set) var downloadedBytes: Int64 = 0
    /// The last failure, until `idleTime` has passed.
    private(set) var failure: (text: String, at: Instant)?

    init(_ jobs: RemoteJobs, capacity: Int) { (self.jobs, self.capacity) = (jobs, capacity) }

    func read(
        _ tiered: TieredPartition, from offset: Offset, upTo limit: Offset, maxBytes: Int,
        _ shard: Shard
    ) -> Outcome {
        guard let span = tiered.coverage.span(at: offset) else {
            guard let fault = tiered.find(offset, shard) else { return .loading }
            note(fault, of: tiered.partition, shard)
            return .failed
        }
        func pending(_ content: Content) -> Outcome {
            if case .failed = content { .failed } else { .loading }
        }
        defer { readAhead(tiered, from: offset, shard) }
        let end = min(limit, span.offsets.upperBound)
        let description = content(span.segment, nil, of: tiered.partition, shard)
        guard case .index(let index) = description else { return pending(description) }
        guard let number = index.chunk(at: offset) else { return .skip(to: end) }
        let place = index.chunks[number]
        let data = content(span.segment, (number, place), of: tiered.partition, shard)
        guard case .chunk(let chunk) = data else { return pending(data) }
        guard let found = chunk.read(from: offset, upTo: end, maxBytes: maxBytes) else {
            return .skip(to: end)
        }
        if found.end == place.end {
            entries[Key(segment: span.segment, chunk: number)]?.evictableAt = shard.now.instant
        }
        let aborted = index.aborted.filter { $0.lastOffset >= offset && $0.firstOffset < found.end }
        return .records(found.slice, end: found.end, aborted: aborted)
    }

    private func readAhead(_ tiered: TieredPartition, from start: Offset, _ shard: Shard) {
        var offset = start
        let partition = tiered.partition
        for _ in 0...Self.readAhead {
            guard offset < partition.log.localStartOffset,
                let span = tiered.coverage.span(at: offset)
            else { return }
            guard
                case .index(let index) = content(
                    span.segment, nil, of: partition, isAhead: true, shard),
                let number = index.chunk(at: offset)
            else {
                offset = span.offsets.upperBound
                continue
            }
            _ = content(
                span.segment, (number, index.chunks[number]), of: partition, isAhead: true, shard)
            offset = min(index.chunks[number].end, span.offsets.upperBound)
        }
    }

    /// Looks up an index or a chunk, and starts its download if there is room.
    private func content(
        _ segment: RemoteSegment, _ chunk: (number: Int, place: RemoteIndex.Chunk)?,
        of partition: Partition, isAhead: Bool = false, _ shard: Shard
    ) -> Content {
        let (key, now, id) = (
            Key(segment: segment, chunk: chunk?.number), shard.now.instant, partition.id
        )
        if let entry = entries[key] {
            switch entry.content {
            case .failed where entry.evictableAt <= now: remove(key)
            case .failed, .loading: return entry.content
            case .index, .chunk:
                if !isAhead { entries[key]?.evictableAt = now + Self.holdTime }
                return entry.content
            }
        }
        let size = chunk?.place.byteCount ?? 0
        guard makeRoom(for: size, isAhead: isAhead, now: now) else {
            if !isAhead { starved.insert(id) }
            return .loading
        }
        entries[key] = Entry(byteCount: size, number: shard.newOperation())
        byteCount += size
        jobs.run(.download, shard) { store -> Content in
            let remote = RemotePartition(id, in: store)
            guard let chunk else { return .index(try remote.index(of: segment)) }
            return .chunk(try remote.read(chunk.place, of: segment))
        } then: { [unowned self] shard, result in
            entries[key]?.content = (try? result.get()) ?? .failed
            entries[key]?.evictableAt = shard.now.instant + Self.holdTime
            switch result {
            case .success: downloadedBytes += Int64(size)
            case .failure where segment.offsets.upperBound <= partition.startOffset: break
            case .failure(let fault): note(fault, of: partition, shard)
            }
            starved.insert(id)
            wakeStarved(shard)
        }
        return .loading
    }

    /// Read-ahead may fill half of the cache. One needed chunk always fits.
    private func makeRoom(for size: Int, isAhead: Bool, now: Instant) -> Bool {
        let share = isAhead ? 2 : 1
        func fits() -> Bool {
            guard size > 0 else { return entries.count < Self.entriesMax / share }
            return byteCount + size <= capacity / share && entries.count < 2 * Self.entriesMax
                || byteCount == 0 && !isAhead
        }
        guard !fits() else { return true }
        let evictable = entries.filter { $0.value.evictableAt <= now }.sorted {
            ($0.value.evictableAt, $0.value.number) < ($1.value.evictableAt, $1.value.number)
        }
        for (key, _) in evictable where !fits() { remove(key) }
        return fits()
    }

    private func remove(_ key: Key) {
        byteCount -= entries.removeValue(forKey: key)?.byteCount ?? 0
    }

    private func wakeStarved(_ shard: Shard) {
        for slot in starved.sorted().compactMap(shard.topics.slot) {
            shard.replicas.wakeReaders(slot)
        }
        starved = []
    }

    func note(_ fault: RemoteFault, of partition: Partition, _ shard: Shard) {
        failure = ("\(partition.name): cannot read: \(fault)", shard.now.instant)
    }

    /// Releases the memory of idle entries.
    func tick(_ shard: Shard) {
        let now = shard.now.instant
        for (key, entry) in entries where entry.evictableAt + Self.idleTime < now { remove(key) }
        if let time = failure?.at, time + Self.idleTime < now { failure = nil }
        wakeStarved(shard)
    }
}
