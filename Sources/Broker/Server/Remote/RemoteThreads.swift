internal import Broker
internal import Glibc
internal import MillraceBase
internal import MillraceNet
internal import Settings
internal import Storage
internal import Synchronization

/// The threads of tiered storage. They start on demand, and each has its own connection.
final class RemoteThreads: Sendable {
    private typealias Opener =
        @Sendable (RemoteJob.Lane, TransferPace, RequestRetries) ->
        any ObjectStore

    /// The queue and the threads of one lane. Shards bound the queue.
    private final class Pool: Sendable {
        struct State {
            var jobs: [(job: RemoteJob, at: Instant, done: @Sendable () -> Void)] = []
            var unfinished = 0
            var threads: [WorkerThread] = []
        }

        let state = Mutex(State())
        let semaphore = Semaphore()
        let pace = TransferPace()

        func run(_ lane: RemoteJob.Lane, _ open: Opener) {
            let retries = RequestRetries(pace)
            let store = open(lane, pace, retries)
            // Checksums and TLS must not delay the shards. On Linux, this affects one thread.
            _ = nice(5)
            while true {
                semaphore.wait()
                guard let next = state.withLock({ $0.jobs.isEmpty ? nil : $0.jobs.removeFirst() })
                else { return }
                retries.client = next.job.retryTime.map { (since: next.at, time: $0) }
                next.job.perform(store)
                state.withLock { $0.unfinished -= 1 }
                next.done()
            }
        }
    }

    let status = TieringStatus()
    private let settings: RemoteSettings
    private let open: Opener
    private let pools = Dictionary(
        uniqueKeysWithValues: RemoteJob.Lane.allCases.map { ($0, Pool()) })

    /// Checks the settings without contacting the store. Returns nil if the node does not use one.
    static func make(
        _ node: NodeSettings, _ directory: LogDirectory,
        reload: (@Sendable () throws -> ServerConfig)?
    ) throws(CommandError) -> RemoteThreads? {
        guard node.roles.contains(.broker) else { return nil }
        guard let settings = node.remote else {
            guard let name = try? directory.firstTieredPartition() else { return nil }
            throw CommandError(
                "partition \(name) has records in a remote store: set millrace.remote.url and "
                    + "remote.log.storage.system.enable=true")
        }
        do {
            return try RemoteThreads(
                settings, clusterID: directory.identity.clusterID, reload: reload)
        } catch {
            throw CommandError("millrace.remote.url: \(error)")
        }
    }

    fileprivate init(
        _ settings: RemoteSettings, clusterID: String,
        reload: (@Sendable () throws -> ServerConfig)? = nil
    ) throws {
        self.settings = settings
        if settings.url.hasPrefix("file:///") {
            let base = "/" + settings.url.dropFirst(8).split(separator: "/").joined(separator: "/")
            open = { _, pace, _ in DirectoryStore(base: base, clusterID: clusterID, pace: pace) }
        } else if settings.url.hasPrefix("s3://") || settings.url.hasPrefix("gs://") {
            let location = try BucketStore.Location(settings, clusterID: clusterID, reload: reload)
            // A fetch must fail before its client's timeout. A store can take long to commit a PUT.
            open = { BucketStore(location, $1, $2, stallSeconds: $0 == .upload ? 60 : 10) }
        } else {
            throw RemoteFault("use s3://BUCKET/PREFIX, gs://BUCKET/PREFIX or file:///DIRECTORY")
        }
    }

    func submit(_ job: RemoteJob, done: @escaping @Sendable () -> Void) {
        guard let pool = pools[job.lane] else { preconditionFailure("each lane has a pool") }
        // Every job brings the current limits, so a change also reaches running transfers.
        pools[.upload]?.pace.rate.store(job.rates.upload, ordering: .relaxed)
        pools[.download]?.pace.rate.store(job.rates.download, ordering: .relaxed)
        let lane = job.lane
        let open = open
        let limit =
            lane == .upload
            ? settings.copierThreads : lane == .download ? settings.readerThreads : 4
        pool.state.withLock { state in
            if state.unfinished >= state.threads.count, state.threads.count < limit,
                let thread = try? WorkerThread(
                    name: "remote-\(lane)", { pool.run(lane, open) })
            {
                state.threads.append(thread)
            }
            guard !state.threads.isEmpty else { return done() }
            state.jobs.append((job, SystemClock.instant(), done))
            state.unfinished += 1
            pool.semaphore.signal()
        }
    }

    /// Cancels the jobs, after the shards have stopped. A thread that hangs on a mount is left.
    func stop() {
        for pool in pools.values {
            pool.pace.stop()
            pool.state.withLock { state in
                state.unfinished = state.unfinished - state.jobs.count
                state.jobs = []
                for _ in state.threads { pool.semaphore.signal() }
            }
        }
        let deadline = SystemClock.instant() + .seconds(3)
        for pool in pools.values {
            while pool.state.withLock({ $0.unfinished > 0 }), SystemClock.instant() < deadline {
                usleep(1000)
            }
            for thread in pool.state.withLock({ $0.unfinished == 0 ? $0.threads : [] }) {
                thread.join()
            }
        }
    }
}

/// Checks the settings of a store as a starting broker does, without contacting it.
package enum RemoteStoreCheck {
    package static func run(_ overrides: [String]) throws(CommandError) {
        do {
            let node = try NodeSettings(ServerConfig(overrides: ["node.id=1"] + overrides))
            guard let settings = node.remote else { throw RemoteFault("the URL is empty") }
            _ = try RemoteThreads(settings, clusterID: "")
        } catch {
            throw .usage("invalid remote store: \(error)")
        }
    }
}

/// Limits the rate of a lane's transfers, and cancels them when the node stops.
final class TransferPace: Sendable {
    let rate = Atomic(Int64.max)
    private let budget = ReplicationBudget()
    private let stopped = Atomic(false)
    /// Waiting threads take turns, so that none stalls for long.
    private let turns = Mutex((next: 0, current: 0))

    var isStopped: Bool { stopped.load(ordering: .relaxed) }
    /// A transfer size that keeps a throttled connection active.
    var stepBytes: Int { max(1024, Int(rate.load(ordering: .relaxed) / 16)) }

    func stop() { stopped.store(true, ordering: .relaxed) }

    /// Waits until a transfer may start.
    func admit(_ bytes: Int) throws {
        if rate.load(ordering: .relaxed) < .max {
            let turn = turns.withLock { turns in
                turns.next += 1
                return turns.next - 1
            }
            while !isStopped,
                turns.withLock({ $0.current != turn })
                    || budget.delay(rate: rate.load(ordering: .relaxed), at: SystemClock.instant())
                        != nil
            {
                usleep(1000)
            }
            budget.charge(bytes, rate: rate.load(ordering: .relaxed), at: SystemClock.instant())
            turns.withLock { $0.current += 1 }
        }
        if isStopped { throw CancellationError() }
    }
}
