internal import MillraceBase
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

/// A shard's bounds on the log files that requests hold open. Consumers and followers have separate
/// bounds, so that a stalled consumer cannot slow down replication.
struct LogFileBounds {
    private var consumers: HeldLogFiles
    private var followers: HeldLogFiles

    init(beside cache: OpenFileCache) {
        (consumers, followers) = (HeldLogFiles(beside: cache), HeldLogFiles(beside: cache))
    }

    /// The most partitions that one event may write.
    private var writesMax: Int { max(HeldLogFiles.untrackedPartitionsMax, consumers.limit) }

    /// The error message for a write that is not allowed.
    var writeRefusal: String {
        "the request writes to more than \(writesMax) partitions of one shard; retry the others, "
            + "or raise the broker's open-file limit"
    }

    /// Whether an event may stage another write. Each write holds its file until the runner has
    /// carried out the event's effects.
    func allowsWrite(effects: Int, partitions: Int) -> Bool {
        let writes = min(effects, partitions)
        return writes < HeldLogFiles.untrackedPartitionsMax || writes < writesMax
    }

    mutating func allowsRead(byFollower: Bool, at now: Instant) -> Bool {
        byFollower ? followers.hasRoom(at: now) : consumers.hasRoom(at: now)
    }

    mutating func didRead(_ slice: LogSlice, byFollower: Bool, partitions: Int, at now: Instant) {
        guard partitions > HeldLogFiles.untrackedPartitionsMax else { return }
        if byFollower { followers.note(slice, at: now) } else { consumers.note(slice, at: now) }
    }
}
