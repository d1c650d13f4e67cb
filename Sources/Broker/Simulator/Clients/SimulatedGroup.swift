internal import MillraceBase
internal import MillraceClientCore

/// Consumers that read a topic together, and come and go.
final class SimulatedGroup {
    private unowned let world: World
    private let guide: ClusterGuide
    let history: GroupHistory
    /// Also those that are gone: answers may still come for them.
    private var members: [SimulatedMember] = []
    private var settings: GroupSettings
    private let isStatic: Bool
    private var isCalm = false
    private var isSettled = false
    static let topic = "topic-1"
    private static let membersMax = 4

    init(_ world: World, guide: ClusterGuide) {
        (self.world, self.guide) = (world, guide)
        history = GroupHistory(world, name: "readers")
        settings = GroupSettings(groupID: "readers")
        let patience = Int32(world.plan.patienceMs)
        (settings.sessionTimeoutMs, settings.rebalanceTimeoutMs) = (2 * patience, 2 * patience)
        settings.heartbeatInterval = .milliseconds(patience / 4)
        settings.commitsOnRevoke = Bool.random(using: &world.random)
        isStatic = world.random.next() % 4 == 0
    }

    private var present: [SimulatedMember] { members.filter { !$0.isGone } }

    /// One more joins. A static one that has died is followed by another of its name.
    private func join(isNew: Bool = false) {
        let number = isStatic && !isNew ? members.count % Self.membersMax : members.count
        if isStatic { settings.instanceID = "member-\(number)" }
        members.append(
            SimulatedMember(
                world, number: number, topic: Self.topic, settings: settings, guide: guide,
                group: history))
    }

    /// One of them reads on.
    func read() { present.randomElement(using: &world.random)?.read(inTurn: isSettled) }

    /// One of them commits, comes, leaves or dies.
    func act() {
        let present = present
        guard let member = present.randomElement(using: &world.random) else { return join() }
        guard !isCalm else { return member.commit() }
        switch world.random.next() % 48 {
        case 0 where present.count < Self.membersMax: join()
        case 1: member.leave()
        case 2: member.die()
        default: member.commit()
        }
    }

    /// From now on all who are there stay.
    func calm() { isCalm = true }

    /// The last change: partitions are given out as they are now.
    func settle() {
        isSettled = true
        join(isNew: true)
    }
}
