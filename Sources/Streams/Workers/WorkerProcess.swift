internal import Glibc
package import MillraceBase
internal import MillraceClient
internal import MillraceClientCore
internal import Synchronization

/// A worker of the pool: runs what `WorkerCore` decides, and tells it what happens.
package final class WorkerProcess: Sendable {
    enum Event: Sendable {
        case jobs(TopicWatch.News)
        case member(Membership.News)
        /// Who lives, as asked in the n-th round.
        case workers(Int, [String])
        case fetched(String, PoolError?)
        /// The token of a process that is about to start.
        case token(Int, Result<JobToken, PoolError>)
        /// The token of this process has been replaced.
        case tokenReplaced(Int)
        case ended(Int, String)
        case cannotStart(Int, String)
        /// With the name of the job's Python environment, if it has one.
        case prepared(Int, environment: String?, failure: String?)
        case finished(Int, failure: String?)
        /// An attempt to update this job's record is over.
        case marked(String)
        case cleaned(PoolCleaner)
        case tick
        case stop
        /// No broker has responded to the stopping worker.
        case clusterLost
    }

    private let settings: WorkerSettings
    private let client: ClientSettings
    private let user: JobUser?
    private let poolKey: PoolKey?
    private let memory: MemoryWatch?
    private let pages: WorkerPages
    private let lanes: LaneMetrics
    /// Its name among the living: of this run alone.
    private let identity: String
    private let log: Log
    private let events: AsyncStream<Event>
    private let post: AsyncStream<Event>.Continuation
    private let isStopped = Atomic<Bool>(false)

    /// Checks what can be checked before it begins.
    package init(_ settings: WorkerSettings, log: Log) throws(PoolError) {
        (self.settings, self.log) = (settings, log)
        user = try Self.user(settings)
        if let path = settings.poolKeyFile {
            poolKey = try PoolKey(path: path, jobUser: user.map { ($0.user, $0.group) })
        } else {
            poolKey = nil
        }
        identity = Placement.member(
            name: settings.name, run: .random(in: .min ... .max),
            start: SystemClock.milliseconds(), key: poolKey?.fingerprint)
        do throws(ClientError) {
            var client = try settings.client()
            client.clientID = identity
            client.requestTimeout = .seconds(10)
            self.client = client
        } catch { throw PoolError("\(error)") }
        // What the jobs of an earlier run have left.
        SystemFiles.remove("\(settings.directory)/run")
        for folder in ["environments", "executables", "run", "state"] {
            try JobFolder.makeShared("\(settings.directory)/\(folder)")
        }
        // A job gets a link to its own executable.
        chmod("\(settings.directory)/executables", 0o700)
        if let user { try JobFolder.checkWay(to: settings.directory, for: user) }
        memory = settings.memoryMax > 0 ? try MemoryWatch(limit: settings.memoryMax, log: log) : nil
        let metrics = MetricsRegistry()
        pages = try WorkerPages(
            settings.http, metrics, tokenFile: settings.metricsTokenFile, log: log)
        lanes = LaneMetrics(client, metrics)
        (events, post) = AsyncStream.makeStream()
    }

    /// The user whose group jobs share; nil if this process cannot change their user.
    private static func user(_ settings: WorkerSettings) throws(PoolError) -> JobUser? {
        guard geteuid() == 0 else {
            guard let name = settings.user, JobUser(name: name)?.user != geteuid() else {
                return nil
            }
            throw PoolError(
                "millrace.worker.user=\(name) requires the worker to run as root: start it as "
                    + "root, or remove the setting")
        }
        let names = settings.user.map { [$0] } ?? ["millrace-job", "nobody"]
        guard let user = names.compactMap(JobUser.init(name:)).first else {
            throw PoolError(
                "job user \(names.joined(separator: " or ")) does not exist: create it, or set "
                    + "millrace.worker.user")
        }
        guard user.user != 0 else {
            throw PoolError(
                "millrace.worker.user=\(user.name) is not allowed: jobs must run as a non-root "
                    + "user")
        }
        return user
    }

    /// Hands over what runs here, and ends. Any thread.
    package func stop() {
        isStopped.store(true, ordering: .relaxed)
        post.yield(.stop)
    }

    /// Works until `stop`.
    package func run() async throws(PoolError) {
        do {
            let admin = try await Admin.open(client)
            if await prepare(admin) { try await work(admin, port: try await openPort(admin)) }
            await admin.close()
        } catch { throw error as? PoolError ?? PoolError("\(error)") }
    }

    /// Only the processes of PySpark jobs connect to each other, and they need the pool key.
    private func openPort(_ admin: Admin) async throws(PoolError) -> WorkerPort? {
        guard let poolKey else { return nil }
        let brokers = try? await admin.describeCluster().brokers.map(\.host)
        return try WorkerPort(
            settings, poolKey: poolKey, brokers: brokers ?? client.bootstrap.map(\.host), log: log)
    }

    /// Waits for the cluster.
    /// - Returns: false if the worker was stopped meanwhile.
    private func prepare(_ admin: Admin) async -> Bool {
        // Closing the client ends a request that waits for a broker.
        let watcher = Task {
            while (try? await Task.sleep(for: .milliseconds(100))) != nil {
                if isStopped.load(ordering: .relaxed) { return await admin.close() }
            }
        }
        defer { watcher.cancel() }
        while !isStopped.load(ordering: .relaxed) {
            do throws(ClientError) {
                try await PoolTopics.make(admin)
                watcher.cancel()
                await watcher.value
                return !isStopped.load(ordering: .relaxed)
            } catch .closed { break } catch {
                log.warn(
                    "waiting for the cluster", code: "worker.waiting", about: "\(error)",
                    ["cause": "\(error)"])
                // Nobody cancels the task; a stop is seen a second later at most.
                try? await Task.sleep(for: .seconds(1))
            }
        }
        return false
    }

    /// Logs why the cluster is unreachable, because the group member and the consumers retry
    /// silently. Its requests also discover new brokers for the other clients and for jobs.
    private func logDisconnections(_ admin: Admin) async {
        let admin = admin.limited(to: .seconds(5))
        var failures = 0
        while (try? await Task.sleep(for: .seconds(5))) != nil {
            do throws(ClientError) {
                _ = try await admin.describeCluster()
                if failures > 0 { log.info("reconnected to the cluster") }
                failures = 0
            } catch {
                if failures % 12 == 0, !Task.isCancelled {
                    log.warn(
                        "disconnected from the cluster; retrying", code: "worker.disconnected",
                        ["cause": "\(error)"])
                }
                failures += 1
            }
        }
    }

    /// Logs why the workers' group has no coordinator. Without one, no job is placed.
    private func logMissingCoordinator(_ admin: Admin) async {
        let admin = admin.limited(to: .seconds(2))
        // The first join normally succeeds, and later outages have their own warning.
        while (try? await Task.sleep(for: .seconds(1))) != nil {
            do throws(ClientError) {
                _ = try await Membership.members(admin)
                return
            } catch {
                guard !Task.isCancelled else { return }
                log.warn(
                    "cannot join the worker group, so no job can start; retrying",
                    code: "worker.coordinator", about: "", ["cause": "\(error)"])
            }
        }
    }

    private func work(_ admin: Admin, port: WorkerPort?) async throws(ClientError) {
        let post = post
        let jobs = TopicWatch(topic: PoolTopics.jobs, client: client, log: log) {
            post.yield(.jobs($0))
        }
        let watch = Task { await jobs.run() }
        let ticker = Task {
            while !Task.isCancelled {
                try? await Task.sleep(for: .milliseconds(250))
                post.yield(.tick)
            }
        }
        let probe = Task { await logDisconnections(admin) }
        let coordinatorProbe = Task { await logMissingCoordinator(admin) }
        let portProbe = Task { await port?.checkOthers(as: identity, client, admin, log: log) }
        log.info(
            "worker started",
            [
                "name": "\(identity)", "directory": "\(settings.directory)",
                "jobs_run_as": "\(user == nil ? "the worker's own user" : "separate users")",
                "port": "\(port?.address ?? "none")",
                "cgroups": "\(memory?.usesCgroups == true)",
            ])
        var worker = RunningWorker(
            settings, identity: identity, user: user, port: port, memory: memory,
            client: client, admin: admin, pages: pages, lanes: lanes, log: log,
            post: { post.yield($0) })
        try await worker.start()
        for await event in events {
            if await worker.take(event) { break }
        }
        ticker.cancel()
        probe.cancel()
        coordinatorProbe.cancel()
        portProbe.cancel()
        watch.cancel()
        // Without brokers, the last reports would wait for the producer's delivery timeout.
        let close = worker.closing()
        await withTimeLimit(.seconds(3)) {
            await close()
            await watch.value
        }
        pages.stop()
        log.info("worker stopped")
    }
}
