internal import MillraceBase
internal import Replication
internal import Storage

/// Bounds the log files that fetch responses keep open. A response holds each of its files until it
/// is sent, even if the shard's file cache has evicted the file. Without a bound, fetches of many
/// partitions could exhaust the descriptors, which takes the log directory offline.
struct HeldLogFiles {
    private struct Reference {
        weak var file: (any OpenFile)?
    }

    /// A shard with at most this many partitions cannot hold enough files to need the bound.
    static let untrackedPartitionsMax = 256

    private let cache: OpenFileCache
    /// The files that responses have used. One that is still open is in the cache or in a response.
    private var files: [ObjectIdentifier: Reference] = [:]
    private var prunedAt: Instant?

    init(beside cache: OpenFileCache) { self.cache = cache }

    var limit: Int { cache.count + max(64, cache.count / 4) }

    mutating func note(_ slice: LogSlice, at now: Instant) {
        pruneIfFull(at: now)
        files[ObjectIdentifier(slice.file)] = Reference(file: slice.file)
    }

    /// Whether a response may take another file.
    mutating func hasRoom(at now: Instant) -> Bool {
        guard !files.isEmpty else { return true }
        pruneIfFull(at: now)
        return files.count < limit
    }

    /// Forgets closed files, at most once for all partitions of a fetch.
    private mutating func pruneIfFull(at now: Instant) {
        guard files.count >= limit, prunedAt != now else { return }
        (files, prunedAt) = (files.filter { $0.value.file != nil }, now)
    }
}

extension Shard {
    /// The most partitions that one event may write.
    var writesPerEventMax: Int {
        max(HeldLogFiles.untrackedPartitionsMax, heldFiles.consumers.limit)
    }

    func canHoldFile(forFollower: Bool) -> Bool {
        forFollower
            ? heldFiles.followers.hasRoom(at: now.instant)
            : heldFiles.consumers.hasRoom(at: now.instant)
    }

    func holdFile(of slice: LogSlice, forFollower: Bool) {
        guard replicas.slotCount > HeldLogFiles.untrackedPartitionsMax else { return }
        if forFollower {
            heldFiles.followers.note(slice, at: now.instant)
        } else {
            heldFiles.consumers.note(slice, at: now.instant)
        }
    }

    /// Whether this event has staged so many writes that another could exhaust the descriptors.
    /// Each write holds its file until the runner has carried out the event's effects.
    var holdsTooManyWrites: Bool {
        guard effects.count >= HeldLogFiles.untrackedPartitionsMax else { return false }
        return min(effects.count, replicas.slotCount) >= writesPerEventMax
    }
}
