import MillraceBase
import Raft

/// What goes wrong, and what operators and clients do meanwhile.
extension Simulation {
    mutating func append() {
        scheduler.at(now + plan.appendEvery, .append)
        // A client may take a leader of an earlier epoch for the leader.
        let active = nodes.indices.filter {
            nodes[$0].quorum?.isActive == true && nodes[$0].pausedUntil <= now
        }
        guard let node = active.randomElement(using: &random) else { return }
        lastTicket += 1
        step(node, .appended([Ticket(lastTicket).bytes]))
    }

    mutating func fault() {
        guard !isCalm else { return }
        scheduler.at(now + Int64.random(in: 0...2 * plan.faultEvery, using: &random), .fault)
        guard let fault = plan.fault(random: &random) else { return }
        inflict(fault, on: victim())
    }

    /// Half of the time the leader: what befalls it costs most.
    private mutating func victim() -> Int {
        let leaders = nodes.indices.filter { nodes[$0].quorum?.isLeader == true }
        if Bool.random(using: &random), let leader = leaders.randomElement(using: &random) {
            return leader
        }
        return Int.random(in: nodes.indices, using: &random)
    }

    /// In up to so many fetch time-outs.
    private mutating func moment(within max: Int64) -> Int64 {
        let patience = plan.timing.fetchTimeout.nanosecondsClamped
        return now + Int64.random(in: Self.ms...max * patience, using: &random)
    }

    mutating func inflict(_ fault: Plan.Fault, on index: Int) {
        if isTraced {
            print("\(Double(now / 1000) / 1000) ms  \(fault) \(nodes[index].id.rawValue)")
        }
        switch fault {
        case .kill, .losePower:
            guard nodes[index].quorum != nil else { return }
            end(index, losesPages: fault == .losePower)
            scheduler.at(moment(within: 3), .start(index))
        case .killAll:
            for node in nodes.indices where nodes[node].quorum != nil {
                end(node, losesPages: Bool.random(using: &random))
                scheduler.at(moment(within: 2), .start(node))
            }
        case .replaceDisk: replaceDisk(index)
        case .pause: nodes[index].pausedUntil = max(nodes[index].pausedUntil, moment(within: 4))
        case .split: split()
        case .isolate:
            let end = moment(within: 4)
            for peer in nodes.indices where peer != index {
                (cutUntil[index][peer], cutUntil[peer][index]) = (end, end)
            }
        case .cutOneWay:
            let (end, isDeaf) = (moment(within: 4), Bool.random(using: &random))
            for peer in nodes.indices
            where peer != index && Int.random(in: 0..<3, using: &random) > 0 {
                if isDeaf { cutUntil[peer][index] = end } else { cutUntil[index][peer] = end }
            }
        case .hangDisk: nodes[index].disk.hang(until: moment(within: 4))
        case .stop:
            guard nodes[index].quorum != nil else { return }
            step(index, .stopping)
            scheduler.at(now + 100 * Self.ms, .exit(index, life: nodes[index].life))
            scheduler.at(moment(within: 2) + 100 * Self.ms, .start(index))
        case .plot: beginPlot()
        case .addVoter: change(.add(Self.voter(nodes[index].key)))
        case .removeVoter: change(.remove(nodes[index].key))
        case .updateVoter:
            let port = UInt16.random(in: 1024...9999, using: &random)
            change(.update(Self.voter(nodes[index].key, port: port)))
        }
    }

    private mutating func split() {
        let end = moment(within: 4)
        let isLeft = nodes.map { _ in Bool.random(using: &random) }
        for from in nodes.indices {
            for to in nodes.indices where isLeft[from] != isLeft[to] { cutUntil[from][to] = end }
        }
        operateSoon()
    }

    /// Some changes one after another, within a few milliseconds.
    mutating func operateSoon() {
        guard plan.hasEagerOperators else { return }
        let start = now + Int64.random(in: 0...20, using: &random) * Self.ms
        for _ in 0..<4 {
            scheduler.at(start + Int64.random(in: 0...8 * Self.ms, using: &random), .operate)
        }
    }

    /// Adds whom the leader does not have, or removes whom it has.
    mutating func operate() {
        guard !isCalm, let node = nodes.randomElement(using: &random),
            let leader = nodes.first(where: { $0.quorum?.isLeader == true })?.quorum
        else { return }
        let isVoter = leader.voters.contains(node.key)
        change(isVoter ? .remove(node.key) : .add(Self.voter(node.key)))
    }

    /// Operators know which disks were lost, and ask for no set that has no majority without them.
    /// A leader judges by the last fetches, and what was lost since it cannot know.
    private func leavesMajority(_ change: VoterChange, of voters: VoterSet) -> Bool {
        var keys = Set(voters.voters.map(\.key))
        switch change {
        case .add(let voter): keys.insert(voter.key)
        case .remove(let key): keys.remove(key)
        case .update, .makeDynamic: break
        }
        return nodes.count { keys.contains($0.key) } > keys.count / 2
    }

    private mutating func change(_ change: VoterChange) {
        for node in nodes.indices where nodes[node].quorum?.isLeader == true {
            self.change(change, at: node)
        }
    }

    mutating func change(_ change: VoterChange, at node: Int) {
        guard !plan.isStatic, let set = nodes[node].quorum?.voters, leavesMajority(change, of: set)
        else { return }
        lastTicket += 1
        changes[lastTicket] = change
        voters.asked(change)
        step(node, .voterChange(change, Ticket(lastTicket)))
    }

    /// A disk may be lost while each voter set that is or may come into force keeps a majority of
    /// voters that never lost theirs.
    func mayLoseDisk(_ index: Int) -> Bool {
        let living = Set(nodes.filter { $0.index != index }.map(\.key))
        return nodes.allSatisfy { node in
            node.disk.voterSets.allSatisfy { set in
                set.voters.isEmpty || set.voters.count { living.contains($0.key) } >= set.majority
            }
        }
    }

    private mutating func replaceDisk(_ index: Int) {
        guard !plan.isStatic, mayLoseDisk(index) else { return }
        end(index, losesPages: true)
        nodes[index].disk = SimulatedDisk(
            directory: .random(using: &random), voters: nil)
        scheduler.at(moment(within: 2), .start(index))
    }
}
