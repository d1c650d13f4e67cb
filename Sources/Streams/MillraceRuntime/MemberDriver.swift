package import MillraceClient
package import MillraceClientCore
internal import MillraceNet

/// A process's place among the others of its job: the group says which lanes are run here. They are
/// given out as partitions of the job's state.
package final class MemberDriver {
    private let router: Router
    private var member: GroupMember
    private let report: (LaneAssignment) -> Void
    private let fail: (ClientError) -> Void
    private let onFallback: (Int32) -> Void
    /// Closing the connections fails the waiting request, so the member finds the new coordinator.
    private lazy var probe = CoordinatorProbe(beside: router, group: member.settings.groupID) {
        [router] in router.close()
    }
    private var timer: LoopTimerID?
    private var leaving: [() -> Void] = []

    /// - Parameters:
    ///   - tell: gets all the lanes that are to be run here. They stay as they are while the group
    ///     gives them out anew.
    ///   - fail: gets why there will be no more.
    package convenience init(
        _ router: Router, _ settings: GroupSettings, seed: UInt64,
        tell: @escaping ([Int32]) -> Void, fail: @escaping (ClientError) -> Void
    ) {
        self.init(
            router, settings, sticky: nil, seed: seed, report: { tell($0.active) }, fail: fail)
    }

    /// Creates a member that prefers sticky assignment and also receives standbys.
    /// - Parameter onFallback: receives the session timeout if the preferred one was refused.
    init(
        _ router: Router, _ settings: GroupSettings, sticky: StickyMembership?, seed: UInt64,
        report: @escaping (LaneAssignment) -> Void, fail: @escaping (ClientError) -> Void,
        onFallback: @escaping (Int32) -> Void = { _ in }
    ) {
        (self.router, self.report, self.fail, self.onFallback) = (router, report, fail, onFallback)
        var settings = settings
        settings.fetchesOffsets = false
        member = GroupMember(settings, sticky: sticky, seed: seed)
    }

    package func join(_ topic: String) { step(.subscribed([topic])) }

    package func leave(_ body: @escaping () -> Void) {
        leaving.append(body)
        // A coordinator may hold back the answer to a join, and with it all behind it.
        if !member.hasPartitions { router.close() }
        step(.leave)
    }

    private func step(_ event: GroupMember.Event) {
        var effects: [GroupMember.Effect] = []
        member.step(event, at: router.loop.now, into: &effects)
        for effect in effects { perform(effect) }
        router.loop.reschedule(&timer, at: member.deadline) { [unowned self] in step(.tick) }
    }

    private func perform(_ effect: GroupMember.Effect) {
        switch effect {
        case .send(let token, let target, let request):
            if case .node(let coordinator) = target { probe.sent(token, to: coordinator) }
            router.send(request, to: target) { [unowned self] result in
                probe.completed(token)
                switch result {
                case .success(let response): step(.answered(token, response))
                case .failure(let error): step(.failed(token, error))
                }
            }
        case .assigned(let partitions, _):
            if member.sessionTimeoutMs != member.settings.sessionTimeoutMs {
                onFallback(member.sessionTimeoutMs)
            }
            let active = partitions.keys.map(\.index).sorted()
            report(LaneAssignment(active: active, standbys: member.sticky?.standbys ?? []))
        // A lane goes on until it is another's: whoever takes it fences this one.
        case .revoking: step(.processed([:]))
        case .revoked, .committed: break
        case .stopped(let error): fail(error)
        case .located(let node, let host, let port): router.locate(node, host: host, port: port)
        case .left:
            router.close()
            let waiting = leaving
            leaving = []
            for body in waiting { body() }
        }
    }
}
