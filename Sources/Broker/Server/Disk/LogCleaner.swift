internal import Glibc
internal import MillraceBase
internal import MillraceNet
internal import MillraceRecords
internal import Settings
internal import Storage
internal import Synchronization

/// Compacts logs on threads of its own: it may take minutes, and must not be felt.
final class LogCleaner: Sendable {
    private let threads: DiskThreads
    private let threadsMax: Int
    private let isStopping = Atomic<Bool>(false)
    /// What all threads may read and write a second: the bits of a `Double`.
    private let limit = Atomic(Double.greatestFiniteMagnitude.bitPattern)

    /// - Parameters:
    ///   - shards: each has one log cleaned at a time. More threads would have nothing to do, and
    ///     how many of these work is a setting that may change.
    ///   - settings: as they are before the cluster's are known.
    init(shards: Int, _ settings: CleanerSettings) throws(NetError) {
        threadsMax = max(1, shards)
        threads = try DiskThreads(count: threadsMax, name: "cleaner")
        configure(settings)
    }

    /// Takes up a changed limit, also for what is being cleaned. The rest of the settings counts
    /// for the next log.
    func configure(_ settings: CleanerSettings) {
        limit.store(settings.bytesPerSecond.bitPattern, ordering: .relaxed)
    }

    /// - Parameters:
    ///   - shard: whose log it is.
    ///   - settings: as they are now.
    func clean(
        _ job: CleaningJob, of shard: Int, _ settings: CleanerSettings,
        _ tell: @escaping @Sendable (CleaningJob.Report) -> Void
    ) {
        let count = min(settings.threads, threadsMax)
        threads.submit(lane: shard % count) { [self] in
            var pace = CleaningPace(
                bytesPerSecond: .greatestFiniteMagnitude, from: SystemClock.instant())
            var bytes = 0
            let result = CleaningJob.Result { () throws(StorageError) in
                try job.perform(
                    keyBytesMax: settings.keyBytesMax / count, contexts: CodecContexts()
                ) { read in
                    // What is read is written at most once more.
                    bytes += 2 * read
                    return mayGoOn(bytes, &pace, threads: count)
                } deliver: {
                    tell(.group($0))
                }
            }
            tell(.ended(result))
        }
    }

    /// Waits until so many bytes are not too many.
    private func mayGoOn(_ bytes: Int, _ pace: inout CleaningPace, threads: Int) -> Bool {
        while !isStopping.load(ordering: .relaxed) {
            let now = SystemClock.instant()
            let share = Double(bitPattern: limit.load(ordering: .relaxed)) / Double(threads)
            pace.change(to: share, after: bytes, at: now)
            let delay = pace.delay(after: bytes, at: now)
            guard delay > .zero else { return true }
            usleep(UInt32(delay.nanosecondsClamped / 1_000))
        }
        return false
    }

    /// Gives up what is under way, and ends the threads.
    func stop() {
        isStopping.store(true, ordering: .relaxed)
        threads.stop()
    }
}
