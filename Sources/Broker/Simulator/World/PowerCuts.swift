internal import MillraceBase
internal import Storage

// Power cuts, which every run has.
extension Disturbances {
    /// Schedules a power cut of one host and one of all, in the time before `end`.
    func schedulePowerCuts(before end: Int64) {
        let range = end / 10...end * 9 / 10
        world.timeline.at(Int64.random(in: range, using: &world.random)) { [weak self] in
            guard let self else { return }
            cutPower(of: [world.random.pick(world.nodes)])
        }
        world.timeline.at(Int64.random(in: range, using: &world.random)) { [weak self] in
            guard let self else { return }
            cutPower(of: world.nodes)
        }
    }

    /// Hosts whose process is down lose their page cache too.
    func cutPower(of nodes: [SimulatedNode]) {
        // Without syncs, a cluster survives only so many losses.
        let mayLose = world.plan.syncsRecords || nodes.count == 1 && mayCrash(nodes[0])
        for node in nodes {
            let wasRunning = node.process != nil
            if !world.plan.syncsRecords { noteLoss(of: node) }
            if !mayLose { node.writeBack() }
            node.losePower()
            guard wasRunning else { continue }
            world.timeline.after(Plan.ms * Int64.random(in: 1...500, using: &world.random)) {
                node.boot()
            }
        }
    }
}
