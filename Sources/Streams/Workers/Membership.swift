internal import MillraceBase
internal import MillraceClient
internal import MillraceClientCore
internal import MillraceRuntime

/// A worker's place among the others: a group knows who lives.
///
/// Its leader gives out the only partition of the jobs' topic; who has it clears up for all.
final class Membership: Sendable {
    enum News: Sendable {
        /// The group has formed anew. Who is in it is to be asked.
        case changed(isFirst: Bool)
        case lost(ClientError)
    }

    private let thread: ClientThread<MemberDriver>

    /// - Parameter client: bears the worker's name as its id: so the others know it.
    init(
        _ client: ClientSettings, tell: @escaping @Sendable (News) -> Void
    ) async throws(ClientError) {
        var settings = GroupSettings(groupID: PoolTopics.group)
        settings.sessionTimeoutMs = 6_000
        settings.rebalanceTimeoutMs = 6_000
        settings.heartbeatInterval = .milliseconds(300)
        settings.protocolType = "millrace"
        let seed = UInt64.random(in: .min ... .max)
        thread = try await ClientThread<MemberDriver>.start(name: "member") {
            [settings] loop throws(ClientError) in
            MemberDriver(
                try Router(loop, client), settings, seed: seed,
                tell: { tell(.changed(isFirst: !$0.isEmpty)) }, fail: { tell(.lost($0)) })
        }
        thread.post { $0.join(PoolTopics.jobs) }
    }

    /// Leaves the group: others take over the jobs.
    func leave() async {
        _ = await thread.ask { driver, done in driver.leave { done(()) } }
        thread.stop()
    }

    /// Who is in the group: the names that the workers have as clients.
    static func members(_ admin: Admin) async throws(ClientError) -> [String] {
        try await admin.describeGroup(PoolTopics.group)?.members.map(\.clientId).sorted() ?? []
    }
}
