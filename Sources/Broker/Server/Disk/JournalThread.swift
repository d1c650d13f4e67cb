internal import MillraceBase
internal import MillraceNet
internal import Storage
internal import Synchronization

/// Commits a directory's journal whenever a shard asks. It has no timer: all entries that arrive
/// during one sync share the next.
final class JournalThread: Sendable {
    private struct Request {
        let frame: UInt64
        let inbox: Mailbox<ShardInput>
    }

    private let directory: LogDirectory
    private let syncTime: Histogram
    private let commits: DiskThreads
    /// Syncs the segments of full journal files.
    private let retirements: DiskThreads
    /// The latest request of each shard that waits.
    private let requests = Mutex<[Int: Request]>([:])

    init(_ directory: LogDirectory, syncTime: Histogram) throws(NetError) {
        self.directory = directory
        self.syncTime = syncTime
        commits = try DiskThreads(count: 1, name: "journal")
        retirements = try DiskThreads(count: 1, name: "journal-free")
    }

    /// Tells the shard of each commit, until the frame is durable or the directory has failed.
    func request(frame: UInt64, for shard: Int, at inbox: Mailbox<ShardInput>) {
        let wasIdle = requests.withLock { requests in
            defer { requests[shard] = Request(frame: frame, inbox: inbox) }
            return requests.isEmpty
        }
        if wasIdle { commits.submit(lane: 0) { [self] in run() } }
    }

    func stop() {
        commits.stop()
        retirements.stop()
    }

    private func run() {
        guard let journal = directory.journal else { return }
        while let wanted = requests.withLock({ $0.values.map(\.frame).max() }) {
            if wanted > journal.syncedFrame { commit() }
            let synced = directory.offlineCause == nil ? journal.syncedFrame : .max
            let waiting = requests.withLock { requests in
                defer { requests = requests.filter { $0.value.frame > synced } }
                return requests
            }
            for request in waiting.values { request.inbox.post(.journalCommitted) }
            for job in journal.takeRetirements() {
                retirements.submit(lane: 0) { [directory] in job.perform(in: directory) }
            }
        }
    }

    private func commit() {
        let begin = SystemClock.instant()
        // The shards find a fault in the directory.
        try? directory.commitJournal()
        syncTime.record(UInt64(clamping: (SystemClock.instant() - begin).nanosecondsClamped))
    }
}
