internal import MillraceStreamCore
internal import MillraceStreams
internal import SQLValues
internal import SparkWire

/// The blocks that the tasks of this executor have written, and that stay here for later stages.
enum HeldSets {
    /// The sets that a driver still needs: those in `live`, and any from `next` on.
    struct InUse: Codable {
        var live: [Int]
        var next: Int
    }

    struct Name: Hashable {
        var driver: RunID
        var number: Int
    }

    /// Each task's blocks.
    private static let all = Monitor<[Name: [BlockSet]]>([:])

    static func add(_ blocks: BlockSet, to name: Name) {
        all.take { $0[name, default: []].append(blocks) }
    }

    static subscript(name: Name) -> [BlockSet]? { all.read { $0[name] } }

    /// Frees what this driver has released, and all of the drivers that have gone.
    static func keep(_ sets: InUse, of driver: RunID, isAlive: (RunID) -> Bool) {
        let live = Set(sets.live)
        let unused = all.read { Array($0.keys) }.filter {
            $0.driver == driver
                ? $0.number < sets.next && !live.contains($0.number) : !isAlive($0.driver)
        }
        _ = all.take { all in unused.map { all.removeValue(forKey: $0) } }
    }
}

/// The body of a `.move` message: each holder sends its blocks straight to the process whose lane
/// reads them.
struct BlockMoves: Codable {
    struct Move: Codable {
        var set: Int
        var partition: Int
        var lane: Int
        /// Which of the task's inputs the blocks are.
        var input: Int
    }

    private static let messageBytes = 256 << 10

    var moves: [Move] = []
    /// As indexes into the layout's processes.
    var holders: Set<Int> = []

    /// Does this process's part.
    /// - Returns: by lane, the blocks of each input.
    func run(in rounds: SharedRounds, budget: Int) throws -> [Int: [[BlockSet.Block]]] {
        let own = rounds.lanes.own
        let byReceiver = Dictionary(grouping: moves) { rounds.lanes.layout.owners[$0.lane] }
        // Each holder starts with another receiver.
        let receivers = byReceiver.keys.sorted()
        for receiver in receivers.filter({ $0 > own }) + receivers.filter({ $0 < own })
        where holders.contains(own) {
            try send(byReceiver[receiver] ?? [], to: receiver, over: rounds.channel)
        }
        guard let expected = byReceiver[own] else { return [:] }

        let arrived = try receive(from: holders.subtracting([own]), over: rounds.channel, budget)
        var result: [Int: [[BlockSet.Block]]] = [:]
        for (index, move) in expected.enumerated() {
            while result[move.lane, default: []].count <= move.input {
                result[move.lane, default: []].append([])
            }
            result[move.lane]?[move.input] = arrived[index] + held(for: move, rounds.channel)
        }
        return result
    }

    private func held(for move: Move, _ channel: AttemptChannel) -> [BlockSet.Block] {
        let tasks = HeldSets[.init(driver: channel.id.driver, number: move.set)] ?? []
        return tasks.flatMap { $0.partitions.dropFirst(move.partition).first ?? [] }
    }

    /// A block is the place of its move among the receiver's, its task, its length and its bytes.
    private func send(_ own: [Move], to receiver: Int, over channel: AttemptChannel) throws {
        let buffer = StoreKey()
        for (index, move) in own.enumerated() {
            for block in held(for: move, channel) {
                for number in [index, block.task, block.bytes.count] {
                    buffer.append(number: Int64(number))
                }
                block.withBytes { _ = buffer.append(bytes: $0) }
                guard buffer.bytes.count >= Self.messageBytes else { continue }
                try channel.send(.blocks, buffer.bytes, to: receiver)
                buffer.reset()
            }
        }
        try channel.send(.lastBlocks, buffer.bytes, to: receiver)
        try channel.flush()
    }

    private func receive(from senders: Set<Int>, over channel: AttemptChannel, _ budget: Int) throws
        -> [[BlockSet.Block]]
    {
        let arrived = BlockSet.Builder(budget: budget)
        var awaited = senders
        try channel.wait { () -> Void? in
            for sender in awaited {
                while awaited.contains(sender), let message = try channel.take(from: sender) {
                    if message.kind != .blocks {
                        _ = try message.expect(.lastBlocks)
                        awaited.remove(sender)
                    }
                    Self.add(message, to: arrived)
                }
            }
            return awaited.isEmpty ? () : nil
        }
        return try arrived.finish(partitions: moves.count).partitions
    }

    private static func add(_ message: ExchangeMessage, to blocks: BlockSet.Builder) {
        var reader = StoreKeyReader(message.body.bytes)
        while !reader.rest.isEmpty, !reader.isTruncated {
            let index = Int(reader.number())
            let task = Int(reader.number())
            blocks.add(reader.bytes(Int(reader.number())), to: index, task: task)
        }
        withExtendedLifetime(message) {}
    }

    /// Puts the blocks in the order in which one process would have written them. The driver has
    /// the first blocks of a task, and at most one executor has the others.
    static func merge(_ fromDriver: [[BlockSet.Block]], _ moved: [[BlockSet.Block]]?)
        -> [[BlockSet.Block]]
    {
        fromDriver.enumerated().map { index, own in
            guard let others = moved?.dropFirst(index).first, !others.isEmpty else { return own }
            return (own + others).sorted { $0.task < $1.task }
        }
    }
}
