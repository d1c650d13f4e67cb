internal import MillraceBase
internal import MillraceStreamCore
internal import SparkWire

/// Where the sets that a stage reads are during one attempt.
struct StageInputs {
    private var sets: [ObjectIdentifier: (set: StoredSet, places: StoredSet.Places)] = [:]

    init(_ all: [StoredSet]) {
        for set in all where sets[ObjectIdentifier(set)] == nil {
            sets[ObjectIdentifier(set)] = (set, set.places.read { $0 })
        }
    }

    subscript(set: StoredSet) -> StoredSet.Places {
        sets[ObjectIdentifier(set)]?.places ?? set.places.read { $0 }
    }

    var depth: Int { sets.values.map(\.places.depth).max() ?? 0 }
    var remoteNumbers: [Int] { sets.values.compactMap(\.places.remote?.name.number) }

    private func own(_ input: (set: StoredSet, partition: Int)) -> [BlockSet.Block] {
        self[input.set].own.partitions.dropFirst(input.partition).first ?? []
    }

    func ownBytes(of stage: Stage) -> Int {
        stage.tasks.sum { $0.inputs.flatMap(own).sum(of: \.bytes.count) }
    }

    /// The sets with a holder that is not in the attempt, or that has freed its part.
    func lost(in group: LaneGroup?) -> [StoredSet] {
        let executors = zip(group?.layout.processes.dropFirst() ?? [], group?.reports ?? [])
        return sets.values.filter { _, places in
            guard let remote = places.remote else { return false }
            let present = executors.filter { $1.heldSets?.contains(remote.name.number) == true }
            return !remote.holders.isSubset(of: present.map(\.0.id))
        }.map(\.set)
    }

    /// Moves the blocks that executors hold to the lanes, for the next round.
    /// - Parameter lanes: The inputs of each lane.
    /// - Returns: for each lane, what the driver then has of each input.
    func blocks(of lanes: [[(set: StoredSet, partition: Int)]], in query: QueryLanes) throws
        -> [[[BlockSet.Block]]]
    {
        var order = BlockMoves()
        var holders: Set<RunID> = []
        for (lane, inputs) in lanes.enumerated() {
            for (index, input) in inputs.enumerated() {
                guard let remote = self[input.set].remote else { continue }
                order.moves.append(
                    .init(
                        set: remote.name.number, partition: input.partition, lane: lane,
                        input: index))
                holders.formUnion(remote.holders)
            }
        }
        var moved: [Int: [[BlockSet.Block]]] = [:]
        if let group = query.group, !order.moves.isEmpty {
            let executors = group.rounds.lanes.peers
            order.holders = Set(
                executors.filter { holders.contains(group.layout.processes[$0].id) })
            try group.rounds.channel.send(.move, value: order, to: executors)
            try group.rounds.channel.flush()
            moved = try order.run(in: group.rounds, budget: query.memoryBytes)
        }
        return lanes.enumerated().map { BlockMoves.merge($1.map(own), moved[$0]) }
    }
}

/// Gives each lane the next task, in the order of the lanes.
final class StageFeed: LaneFeed {
    private let stage: Stage
    private let tasks: StageTasks
    private let inputs: StageInputs
    private var next = 0

    init(_ stage: Stage, _ tasks: StageTasks, _ inputs: StageInputs) {
        self.stage = stage
        self.tasks = tasks
        self.inputs = inputs
    }

    func next(for query: QueryLanes) throws -> [DrivenLanes.Input?]? {
        let numbers = next..<min(next + query.count, stage.tasks.count)
        guard !numbers.isEmpty else { return nil }
        next = numbers.upperBound
        let blocks = try inputs.blocks(of: stage.tasks[numbers].map(\.inputs), in: query)
        return try numbers.enumerated().map { lane, number in
            let description = [stage.description, stage.tasks[number].description]
            guard let group = query.group, group.layout.owners[lane] > 0 else {
                return tasks.input(number, description, blocks[lane], in: query)
            }
            let budget = query.memoryBytes
            try group.send(
                try StageTasks.encode(number, description, blocks[lane], budget: budget),
                ofScan: 0, to: lane)
            return nil
        }
    }
}
