internal import MillraceBase
package import MillraceClient
internal import MillraceClientCore
internal import MillraceNet
internal import PeerSockets
internal import Settings
internal import Synchronization

/// What a worker tells of its port: a record of `__millrace_status` with the key `/WORKER`.
package struct PortReport: Codable, Equatable, Sendable {
    /// Its name in the workers' group.
    package var worker: String
    package var host: String
    package var port: UInt16
    /// The error of each worker to whose port it cannot connect, by name in the group.
    package var unreachable: [String: String] = [:]

    /// The reports of the live workers, ordered by name.
    package static func all(_ client: ClientSettings, _ admin: Admin) async throws(ClientError)
        -> [PortReport]
    {
        let living = try await Membership.members(admin)
        guard !living.isEmpty else { return [] }
        let status = try await TopicReading.newest(of: PoolTopics.status, client, admin) ?? [:]
        return living.compactMap { status["/\($0)"].flatMap { try? PoolJSON.read($0) } }
    }
}

/// The port at which the job processes of other workers connect to those of this one.
final class WorkerPort: Sendable {
    static let setting = "millrace.worker.listener"
    private static let defaultPort: UInt16 = 9647
    private static let checkInterval = Duration.seconds(60)

    let poolKey: PoolKey
    let router: PeerRouter
    /// A new worker needs a moment to report its port, so a change asks for two checks.
    private let dueChecks = Atomic(2)

    /// - Parameter brokers: The hosts that the brokers advertise.
    init(_ settings: WorkerSettings, poolKey: PoolKey, brokers: [String], log: Log)
        throws(PoolError)
    {
        self.poolKey = poolKey
        let given = settings.listener.flatMap { $0.host.isEmpty ? nil : $0.host }
        let own =
            given.flatMap { IPAddress($0)?.isAny == true ? nil : $0 }
            ?? Self.address(towards: brokers)
        func listen(on port: UInt16) throws(NetError) -> ListeningSocket {
            try ListeningSocket(name: "workers", host: given ?? own, port: port, backlog: 1024)
        }
        do throws(NetError) {
            var listener: ListeningSocket
            do { listener = try listen(on: settings.listener?.port ?? Self.defaultPort) } catch {
                guard case .addressInUse = error, settings.listener == nil else { throw error }
                listener = try listen(on: 0)
                log.info(
                    "the default port for other workers is in use; set \(Self.setting) if a "
                        + "firewall needs a fixed one", ["address": "\(listener.address)"])
            }
            router = try PeerRouter(listener, advertising: settings.advertisedHost ?? own)
        } catch { throw PoolError("\(Self.setting): \(error)") }
    }

    var address: String { "\(router.host):\(router.port)" }

    /// The address of this host in the brokers' network. It is on loopback only if they are.
    private static func address(towards brokers: [String]) -> String {
        var targets = brokers.flatMap { (try? Resolver.resolve(host: $0, port: 9)) ?? [] }
        // Debian resolves a host's own name to loopback. The address for documentation stands for
        // the default route.
        if brokers.contains(where: { IPAddress($0) == nil && $0 != "localhost" }) {
            targets += (try? Resolver.resolve(host: "192.0.2.1", port: 9)) ?? []
        }
        return targets.lazy.filter { !$0.ip.isLoopback }.compactMap(PeerSocket.sourceAddress).first
            ?? "127.0.0.1"
    }

    func checkSoon() { dueChecks.store(2, ordering: .relaxed) }

    /// Reports the port, and which other workers this one cannot reach, until it is cancelled.
    func checkOthers(as worker: String, _ client: ClientSettings, _ admin: Admin, log: Log) async {
        var checkedAt = ContinuousClock.now
        while (try? await Task.sleep(for: .seconds(2))) != nil {
            let due = dueChecks.exchange(0, ordering: .relaxed)
            guard due > 0 || .now > checkedAt + Self.checkInterval else { continue }
            if due > 1 { dueChecks.add(1, ordering: .relaxed) }
            checkedAt = .now
            guard let reports = try? await PortReport.all(client, admin) else { continue }

            var own = PortReport(worker: worker, host: router.host, port: router.port)
            own.unreachable = await Self.probe(reports.filter { $0.worker != worker })
            // A blocked port is checked again soon, so that its repair shows.
            if !own.unreachable.isEmpty { checkedAt -= Self.checkInterval * 0.9 }
            guard !reports.contains(own) else { continue }
            for (other, cause) in own.unreachable {
                log.warn(
                    "cannot connect to another worker's port; open it between the workers",
                    code: "worker.port", about: other, ["worker": "\(other)", "cause": "\(cause)"])
            }
            let record = ProducerRecord(
                topic: PoolTopics.status, partition: 0, key: Array("/\(worker)".utf8),
                value: try? PoolJSON.bytes(own))
            try? await JobPool(client, admin).write(record)
        }
    }

    /// Each probe blocks a thread of its own.
    private static func probe(_ others: [PortReport]) async -> [String: String] {
        let (results, sink) = AsyncStream<(worker: String, cause: String?)>.makeStream()
        let started = others.count { other in
            let thread: Void? = try? WorkerThread.detached(name: "port-probe") {
                do {
                    _ = try PeerSocket.connect(to: other.host, port: other.port)
                    sink.yield((other.worker, nil))
                } catch { sink.yield((other.worker, "\(error)")) }
            }
            return thread != nil
        }
        return await results.prefix(started).reduce(into: [:]) { $0[$1.worker] = $1.cause }
    }
}
