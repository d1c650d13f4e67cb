package import MillraceBase
public import MillraceClientCore
internal import MillraceNet
package import MillraceProtocol

/// A client that inspects and administers a cluster. It is safe to use from multiple tasks. Each
/// change is sent once, to the responsible broker. Requests follow a coordinator that moves or is
/// not yet available. A read that any broker can serve is also sent to another broker after 250 ms
/// without a response.
///
/// A call for one resource throws the broker's error, including any error message. A call for
/// several resources returns a result with an error code for each.
public final class Admin: Sendable {
    let thread: ClientThread<AdminDriver>
    /// For one answer.
    package let timeout: Duration
    private let channel: AdminDriver.Channel
    /// If set, it sends the requests for the lists of brokers and topics.
    private let lookups: Admin?

    private init(
        thread: ClientThread<AdminDriver>, timeout: Duration, channel: AdminDriver.Channel = .main,
        lookups: Admin? = nil
    ) {
        self.thread = thread
        self.timeout = timeout
        self.channel = channel
        self.lookups = lookups
    }

    /// Returns a view of this client with a shorter request timeout. It needs no `close`.
    /// - Parameter exceptLookups: Whether the lists of brokers and topics keep their timeout. Any
    ///   broker serves them, so a frozen one does not delay them.
    package func limited(to limit: Duration, exceptLookups: Bool = false) -> Admin {
        Admin(
            thread: thread, timeout: min(limit, timeout), channel: .limited,
            lookups: exceptLookups ? self : nil)
    }

    /// Starts a client; it connects with the first call.
    /// - Throws: `.settings`.
    public static func open(_ client: ClientSettings) async throws(ClientError) -> Admin {
        let thread = try await ClientThread<AdminDriver>.start(name: "admin") {
            loop throws(ClientError) in
            AdminDriver(try Router(loop, client))
        }
        return Admin(thread: thread, timeout: client.requestTimeout)
    }

    /// Ends connections and thread. Nothing may be asked afterwards.
    public func close() async {
        _ = await thread.ask { driver, done in
            driver.close()
            done(())
        }
        thread.stop()
    }

    /// Any request and its answer, whose error codes are the caller's to read.
    /// - Parameter limit: how long to wait for the answer, if not as long as for others.
    package func ask<Answer: Message>(
        _ request: any Message, _ api: ApiKey, as _: Answer.Type = Answer.self,
        of target: RequestTarget = .any, within limit: Duration? = nil
    ) async throws(ClientError) -> Answer {
        let call = call(request, api, within: limit)
        let result: Result<Answer, ClientError>? = await thread.ask { driver, done in
            driver.ask(call, target, done)
        }
        guard let result else { throw .closed }
        return try result.get()
    }

    func call(_ request: any Message, _ api: ApiKey, within limit: Duration?) -> AdminDriver.Call
    {
        let sender = api == .metadata || api == .describeCluster ? lookups ?? self : self
        return AdminDriver.Call(
            request: request, api: api, channel: sender.channel.carrying(api),
            timeout: min(limit ?? sender.timeout, sender.timeout))
    }

    /// The latest throttle of this client's Produce and Fetch requests, unless it ended long ago.
    package func throttle() async -> BrokerThrottle? {
        await thread.ask { driver, done in done(driver.throttle) } ?? nil
    }

    /// What a broker is given for a change, in milliseconds.
    package var timeoutMs: Int32 { Int32(min(max(timeout / .milliseconds(1), 1), 1e9)) }

    /// - Throws: `.refused` unless `code` is 0.
    package static func check(_ code: Int16, _ message: String?) throws(ClientError) {
        guard code != 0 else { return }
        throw .refused(ErrorCode(rawValue: code), message ?? "")
    }

    /// The cluster's id and brokers. Those that are fenced are among them, where the brokers tell
    /// that (from Kafka 4.0 on).
    package func describeCluster() async throws(ClientError) -> DescribeClusterResponse {
        var request = DescribeClusterRequest()
        request.includeFencedBrokers = true
        var answer: DescribeClusterResponse
        do throws(ClientError) {
            answer = try await ask(request, .describeCluster)
        } catch .malformed {
            // Earlier versions have no place for the question.
            answer = try await ask(DescribeClusterRequest(), .describeCluster)
        }
        try Self.check(answer.errorCode, answer.errorMessage)
        answer.brokers.sort { $0.brokerId < $1.brokerId }
        return answer
    }

    /// The brokers that serve, by their ids in order. Metadata do not tell: for a while our brokers
    /// name lost ones there too.
    package func brokers() async throws(ClientError) -> [NodeID] {
        Self.serving(try await describeCluster())
    }

    /// All brokers if none is known to serve: nobody is to think that there is nothing.
    package static func serving(_ cluster: DescribeClusterResponse) -> [NodeID] {
        let serving = cluster.brokers.filter { !$0.isFenced }
        return (serving.isEmpty ? cluster.brokers : serving).map { NodeID($0.brokerId) }
    }

    /// The log directories of a broker, with the sizes of `partitions`, or of all if that is nil.
    package func describeLogDirs(
        of node: NodeID, partitions: [NamedPartition]? = nil
    ) async throws(ClientError) -> [DescribeLogDirsResponse.Result] {
        var request = DescribeLogDirsRequest()
        request.topics = partitions.map { partitions in
            PartitionList.byTopic(partitions.map { ($0, ()) }).map { name, entries in
                var topic = DescribeLogDirsRequest.Topic()
                (topic.topic, topic.partitions) = (name, entries.map { $0.0 })
                return topic
            }
        }
        let answer = try await ask(
            request, .describeLogDirs, as: DescribeLogDirsResponse.self, of: .node(node))
        try Self.check(answer.errorCode, nil)
        return answer.results
    }
}
