package import MillraceStreams
internal import Synchronization

/// Repeats a request to a bucket after throttling, a server error, a timeout or a broken transfer.
package struct BucketRetries: Sendable {
    /// Outlasts a minute of trouble.
    package static let defaultTimeout = Duration.seconds(90)

    private static let attemptsMin = 4
    private static let pauseMax = Duration.seconds(5)
    /// An endpoint that has never responded is more likely to be misspelled than down.
    private static let unknownEndpointTimeout = Duration.seconds(1)
    /// The endpoints that have responded to this process; nil stands for all.
    private static let reached = Mutex<Set<String>?>([])

    private let timeout: Duration
    private let firstPause: Duration
    private let isStopping: @Sendable () -> Bool

    /// - Parameters:
    ///   - timeout: Is zero for a caller that repeats a failed step itself, and shows its cause.
    ///   - isStopping: Ends the retries after a few, but not a request in progress.
    package init(
        timeout: Duration = defaultTimeout, firstPause: Duration = .milliseconds(200),
        isStopping: @escaping @Sendable () -> Bool = { false }
    ) {
        self.timeout = timeout
        self.firstPause = firstPause
        self.isStopping = isStopping
    }

    /// For a process that uses only the endpoints which another process has reached.
    package static func trustAllEndpoints() { reached.withLock { $0 = nil } }

    /// - Returns: the last response, which can be an error.
    package func send(
        _ request: AWSRequest, to settings: AWSSettings, through transport: any AWSTransport,
        context: ConnectorContext
    ) throws -> AWSResponse {
        let endpoint = settings.endpoint ?? settings.region
        var failingSince: ContinuousClock.Instant?
        var attempts = 0
        while true {
            let result = Result { try Self.checked(transport.send(request), to: request) }
            let since = failingSince ?? .now
            failingSince = since
            attempts += 1

            let repeats: Bool
            switch result {
            case .success(let response):
                Self.reached.withLock { _ = $0?.insert(endpoint) }
                repeats =
                    response.status >= 400 && AWSFailure(response).isTransient
                    && (attempts < Self.attemptsMin || .now < since + timeout)
            case .failure(let error):
                let isKnown = Self.reached.withLock { $0?.contains(endpoint) ?? true }
                let limit = isKnown ? timeout : min(timeout, Self.unknownEndpointTimeout)
                repeats = (error as? ConnectorError)?.needsAction == false && .now < since + limit
            }
            guard repeats, try pause(after: attempts, context) else { return try result.get() }
        }
    }

    /// S3 can fail after it has sent the status of a write.
    private static func checked(_ response: AWSResponse, to request: AWSRequest) -> AWSResponse {
        var response = response
        if request.method == "PUT", (200..<300).contains(response.status),
            !AWSFailure(response).code.isEmpty
        {
            response.status = 500
        }
        return response
    }

    /// - Returns: false if the caller is stopping.
    private func pause(after attempts: Int, _ context: ConnectorContext) throws -> Bool {
        let longest = min(firstPause * (1 << min(attempts - 1, 16)), Self.pauseMax)
        let end = ContinuousClock.now + longest * Double.random(in: 0.5...1)
        repeat {
            guard attempts < Self.attemptsMin || !isStopping() else { return false }
            try context.pause(for: min(end - .now, .milliseconds(100)))
        } while .now < end

        context.count("s3_retries")
        return true
    }
}
