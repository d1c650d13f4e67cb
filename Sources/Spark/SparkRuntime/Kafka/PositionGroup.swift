internal import MillraceBase
internal import MillraceClient
internal import MillraceClientCore
internal import MillraceProtocol
internal import Synchronization

/// Copies a query's positions in one cluster to a consumer group, so that retention keeps the
/// records that the query has not read. The query never resumes from the group, so it does not wait
/// for a commit, and ignores a failure.
final class PositionGroup: Sendable {
    private struct State {
        var wanted = Offsets()
        var stored = Offsets()
        var isSending = false
    }

    /// The minimum time between two commits.
    private static let interval = Duration.seconds(5)
    /// How long a query that ends waits for its last commit.
    private static let finishTimeout = Duration.seconds(2)

    private let group: String
    private let admin: Admin
    private let state = Mutex(State())

    init(_ group: String, admin: Admin) {
        self.group = group
        self.admin = admin
    }

    func update(_ offsets: Offsets) {
        let starts = state.withLock { state in
            state.wanted = offsets
            guard !state.isSending, offsets != state.stored else { return false }
            state.isSending = true
            return true
        }
        guard starts else { return }

        Task.detached { [self] in
            while await commit() { try? await Task.sleep(for: Self.interval) }
        }
    }

    /// Commits the last positions.
    func finish() {
        let deadline = ContinuousClock.now + Self.finishTimeout
        _ = try? wait(unless: { .now > deadline }) { [self] in await commit() }
    }

    /// - Returns: false if nothing was committed. The next `update` then starts another task.
    private func commit() async -> Bool {
        let offsets = state.withLock { $0.wanted == $0.stored ? [:] : $0.wanted }
        let entries = offsets.mapValues { CommittedOffset(offset: Offset($0), metadata: "") }
        let codes = entries.isEmpty ? nil : try? await admin.resetOffsets(of: group, to: entries)
        let isSent = codes?.values.contains(where: \.isRetriable) == false

        state.withLock { state in
            if isSent { state.stored = offsets } else { state.isSending = false }
        }
        return isSent
    }
}
