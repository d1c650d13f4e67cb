internal import MillraceHTTP
internal import Operations

/// Runs one authorized request against the cluster.
struct RouteCall: Sendable {
    private static let pollInterval = Duration.seconds(2)
    private static let checkInterval = Duration.seconds(1)

    let route: Route
    let parameters: Parameters
    let cluster: ClusterLink
    /// Returns false once the session has ended.
    let isAuthorized: @Sendable () -> Bool

    /// Runs a write to its end. A cluster that is known to be unreachable is not written to.
    func write() async -> HTTPResponse {
        if let outage = await cluster.outage() { return outage.response }
        return await response()
    }

    /// Runs a read. Operations that retry are cut short when the cluster is unreachable.
    func read(into exchange: HTTPExchange) async {
        await race {
            exchange.respond(await response().secured)
        } against: {
            while await Self.pause() {
                guard let outage = await cluster.outage() else { continue }
                return exchange.respond(outage.response.secured)
            }
        }
    }

    /// Produces events until the task is cancelled, and resumes after each transient error.
    func stream(into stream: BrowserStream) async {
        while true {
            let resumes = await race {
                await produce(into: stream)
            } against: {
                await supervise(stream)
            }
            guard resumes == true else { return }
            repeat {
                guard await tick(stream) else { return }
            } while await cluster.outage() != nil
        }
    }

    /// Runs a query until it ends, the task is cancelled or the session ends. It is never repeated.
    func query(into stream: BrowserStream) async {
        if let outage = await cluster.outage() { return stream.fail(outage) }
        await race {
            do {
                try await route.events?(parameters, cluster.operations, stream)
                stream.end()
            } catch {
                if !Task.isCancelled { stream.fail(APIError(error)) }
            }
        } against: {
            while await tick(stream) {}
        }
    }

    private func response() async -> HTTPResponse {
        do {
            return HTTPResponse(try await route.respond(parameters, cluster.operations))
        } catch {
            return APIError(error).response
        }
    }

    /// Returns whether the stream should resume.
    private func produce(into stream: BrowserStream) async -> Bool {
        do {
            if let events = route.events {
                try await events(parameters, cluster.operations, stream)
            } else {
                try await poll(into: stream)
            }
            if !Task.isCancelled { stream.end() }
            return false
        } catch {
            guard !Task.isCancelled else { return false }
            return stream.report(APIError(error))
        }
    }

    /// Sends the route's document whenever it changes. A slow browser skips versions.
    private func poll(into stream: BrowserStream) async throws {
        var previous: String?
        while true {
            guard case .json(let json) = try await route.respond(parameters, cluster.operations)
            else { throw APIError(400, "a download cannot be streamed; omit the Accept header") }
            let text = json.text(indented: false)
            if text != previous { try await stream.send("snapshot", .raw(text)) }
            previous = text
            repeat { try await Task.sleep(for: Self.pollInterval) } while stream.isBehind
        }
    }

    /// Returns true when the cluster becomes unreachable, and false when the stream is over.
    private func supervise(_ stream: BrowserStream) async -> Bool {
        while await tick(stream) {
            guard let outage = await cluster.outage(), !Task.isCancelled else { continue }
            stream.reportStale(outage)
            return true
        }
        return false
    }

    /// Waits for the next check. Returns false if the task is cancelled or the session has ended.
    private func tick(_ stream: BrowserStream) async -> Bool {
        guard await Self.pause() else { return false }
        guard isAuthorized() else {
            stream.fail(.loginRequired)
            return false
        }
        stream.keepAlive()
        return true
    }

    private static func pause() async -> Bool {
        (try? await Task.sleep(for: checkInterval)) != nil
    }

    /// Returns the first result, after the other task has been cancelled and has ended.
    @discardableResult
    private func race<Result: Sendable>(
        _ first: @escaping @Sendable () async -> Result,
        against second: @escaping @Sendable () async -> Result
    ) async -> Result? {
        await withTaskGroup(of: Result.self) { group in
            group.addTask { await first() }
            group.addTask { await second() }
            defer { group.cancelAll() }
            return await group.next()
        }
    }
}
