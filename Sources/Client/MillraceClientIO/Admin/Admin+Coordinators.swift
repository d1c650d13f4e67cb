internal import MillraceBase
package import MillraceClientCore
package import MillraceProtocol

/// A coordinator's response about one group or transactional id.
package protocol CoordinatorResponse: Message {
    /// The error code that applies to the whole request; nil if the response has no entry.
    var coordinatorCode: Int16? { get }
}

/// Sends requests to coordinators.
extension Admin {
    /// Sends a request to the coordinator of a group or a transactional id. Until the client's
    /// timeout, it follows a coordinator that is being created, has moved or is loading.
    package func coordinated<Answer: CoordinatorResponse>(
        _ key: String, isTransaction: Bool = false, _ request: any Message, _ api: ApiKey
    ) async throws(ClientError) -> Answer {
        var find = FindCoordinatorRequest()
        find.coordinatorKeys = [key]
        find.keyType = isTransaction ? 1 : 0
        let end = ContinuousClock.now + timeout
        while true {
            let found = try await ask(find, .findCoordinator, as: FindCoordinatorResponse.self)
            guard let coordinator = found.coordinators.first else {
                throw .malformed("no coordinator in the response")
            }
            let code = ErrorCode(rawValue: coordinator.errorCode)
            guard code == .none else {
                let denied = ClientError.refused(code, key)
                if denied.isAuthorizationFailure { throw denied }
                if code.isRetriable, await Self.pauseForRetry(before: end) { continue }
                throw .refused(code, coordinator.errorMessage ?? "")
            }

            do throws(ClientError) {
                let node = NodeID(coordinator.nodeId)
                let answer = try await ask(request, api, as: Answer.self, of: .node(node))
                if answer.isNotHandled, await Self.pauseForRetry(before: end) { continue }
                return answer
            } catch {
                // A dead coordinator is named until it is fenced. It may have applied a change.
                guard case .unreachable = error, Self.reads.contains(api),
                    await Self.pauseForRetry(before: end)
                else { throw error }
            }
        }
    }

    private static let reads: Set<ApiKey> = [
        .describeGroups, .consumerGroupDescribe, .shareGroupDescribe, .offsetFetch,
        .describeShareGroupOffsets, .describeTransactions,
    ]

    /// Returns false if the deadline has passed or the task is cancelled.
    private static func pauseForRetry(before end: ContinuousClock.Instant) async -> Bool {
        guard ContinuousClock.now < end else { return false }
        return (try? await Task.sleep(for: .milliseconds(100))) != nil
    }
}

extension CoordinatorResponse {
    /// Whether the broker is not the coordinator, or not ready to act as one.
    fileprivate var isNotHandled: Bool {
        let codes: [ErrorCode] = [
            .notCoordinator, .coordinatorNotAvailable, .coordinatorLoadInProgress,
        ]
        return codes.contains { $0.rawValue == coordinatorCode }
    }
}

extension DescribeGroupsResponse: CoordinatorResponse {
    package var coordinatorCode: Int16? { groups.first?.errorCode }
}

extension ConsumerGroupDescribeResponse: CoordinatorResponse {
    package var coordinatorCode: Int16? { groups.first?.errorCode }
}

extension ShareGroupDescribeResponse: CoordinatorResponse {
    package var coordinatorCode: Int16? { groups.first?.errorCode }
}

extension DeleteGroupsResponse: CoordinatorResponse {
    package var coordinatorCode: Int16? { results.first?.errorCode }
}

extension OffsetFetchResponse: CoordinatorResponse {
    package var coordinatorCode: Int16? { groups.first?.errorCode }
}

extension OffsetCommitResponse: CoordinatorResponse {
    package var coordinatorCode: Int16? { topics.first?.partitions.first?.errorCode }
}

extension DescribeShareGroupOffsetsResponse: CoordinatorResponse {
    package var coordinatorCode: Int16? { groups.first?.errorCode }
}

extension AlterShareGroupOffsetsResponse: CoordinatorResponse {
    package var coordinatorCode: Int16? { errorCode }
}

extension ShareGroupHeartbeatResponse: CoordinatorResponse {
    package var coordinatorCode: Int16? { errorCode }
}

extension DescribeTransactionsResponse: CoordinatorResponse {
    package var coordinatorCode: Int16? { transactionStates.first?.errorCode }
}
