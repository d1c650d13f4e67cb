package import MillraceClient
package import MillraceClientCore
package import MillraceStreamCore
internal import MillraceStreams

/// What a job's status topic says about its topics and sinks.
package struct JobSummary: Equatable, Sendable {
    /// The job's existing state, shuffle, savepoint and status topics.
    package var topics: [String]
    package var capturesTables = false
    /// The sinks that a resync makes equal to their queries, and the others of captured tables.
    package var ownedSinks: [String] = []
    package var otherSinks: [String] = []
}

/// Requests changes to a job without its executable. A process of the job performs them.
package struct JobControl: Sendable {
    private let job: String
    private let client: ClientSettings

    package init(job: String, client: ClientSettings) {
        self.job = job
        self.client = client
    }

    /// Records a request.
    /// - Returns: its ID.
    /// - Throws: `.settings` if the request is not valid for this job.
    package func submit(_ action: JobRequest.Action) async throws(ClientError) -> String {
        try await withLedger { ledger, _ throws(ClientError) in
            let history = await ledger.history
            if let problem = history.problem(with: action, of: job) { throw .settings(problem) }
            guard history.claim?.manifest != nil else {
                throw .settings(
                    "job '\(job)' runs an older version of Millrace that cannot perform a "
                        + "\(action); rebuild and upgrade the job first")
            }
            let request = JobRequest(id: randomName(), action)
            try await ledger.append(.requested(request: request))
            return request.id
        }
    }

    /// Waits until a request is done.
    /// - Throws: `.settings` if it failed; `.timedOut` if it is still pending.
    package func wait(for id: String, timeout: Duration) async throws(ClientError) {
        try await wait(timeout) { _ in id }
    }

    /// Waits until the newest upgrade request is done. Throws like `wait(for:timeout:)`.
    package func waitForUpgrade(timeout: Duration) async throws(ClientError) {
        // A job that has never run needs no upgrade.
        guard try await summary() != nil else { return }
        try await wait(timeout, for: \.lastUpgrade)
    }

    /// Waits until the job's latest resync has ended.
    /// - Returns: false if it is still running.
    package func waitForResync(timeout: Duration) async throws(ClientError) -> Bool {
        let limit = ContinuousClock.now + timeout
        return try await withLedger { ledger, _ in
            while await ledger.history.claim?.resync?.isComplete == false {
                guard .now < limit, !Task.isCancelled else { return false }
                try? await Task.sleep(for: .milliseconds(100))
            }
            return true
        }
    }

    private func wait(
        _ timeout: Duration, for request: (JobHistory) -> String?
    ) async throws(ClientError) {
        let limit = ContinuousClock.now + timeout
        try await withLedger { ledger, _ throws(ClientError) in
            guard let id = request(await ledger.history) else { return }
            while .now < limit, !Task.isCancelled {
                switch await ledger.history.outcomes[id] {
                case .done: return
                case .failed(let cause): throw .settings(cause)
                case nil: try? await Task.sleep(for: .milliseconds(50))
                }
            }
            throw .timedOut("a process of job '\(job)' to perform the request, which stays pending")
        }
    }

    /// The job's savepoints, oldest first.
    package func savepoints() async throws(ClientError) -> [Savepoint] {
        try await withLedger { ledger, _ in await ledger.history.savepoints }
    }

    /// Deletes a savepoint and its topics.
    package func deleteSavepoint(_ name: String) async throws(ClientError) {
        try await withLedger { ledger, admin throws(ClientError) in
            if let problem = await ledger.history.problem(with: .restore(name: name), of: job) {
                throw .settings(problem)
            }
            let history = try await ledger.append(.savepointDeleted(name: name))
            try await admin.deleteObsoleteTopics(of: job, history)
        }
    }

    /// Nil if the job has never run.
    package func summary() async throws(ClientError) -> JobSummary? {
        try await withHistory { ledger, admin throws(ClientError) -> JobSummary? in
            let history = await ledger.history
            guard let claim = history.claim else { return nil }
            let topics = try await admin.generations(of: job)
                .filter { history.generations.contains($0.value) }.keys
            let results = claim.manifest?.capture?.results ?? []
            let isExact = { (result: Capture.Result) in
                result.ownsRows
                    || result.isRebuilt && result.topic == DashboardRecord.topic(ofJob: job)
            }
            return JobSummary(
                topics: topics.sorted() + history.connectorTopics.sorted()
                    + [JobTopics(job).status],
                capturesTables: claim.manifest?.capture != nil,
                ownedSinks: results.filter(isExact).map(\.name),
                otherSinks: results.filter { !isExact($0) }.map(\.name))
        } ?? nil
    }

    private func withLedger<Value>(
        _ body: (JobLedger, Admin) async throws(ClientError) -> Value
    ) async throws(ClientError) -> Value {
        guard let value = try await withHistory(body) else {
            throw .settings(JobHistory.hasNeverRun(job))
        }
        return value
    }

    /// - Returns: nil if the job has no status topic.
    private func withHistory<Value>(
        _ body: (JobLedger, Admin) async throws(ClientError) -> Value
    ) async throws(ClientError) -> Value? {
        try await Admin.open(client).use { admin throws(ClientError) -> Value? in
            guard try await !admin.isMissing(JobTopics(job).status) else { return nil }
            return try await JobLedger.following(job, client, admin) {
                ledger throws(ClientError) -> Value in
                try await body(ledger, admin)
            }
        }
    }
}
