internal import MillraceStreams

/// Which process runs each lane of a query in one attempt.
package struct LaneLayout: Codable, Equatable, Sendable {
    /// One start of a process.
    package struct Process: Codable, Equatable, Sendable {
        package var id: RunID
        package var worker: String
        /// Its name in the job's status.
        package var name: String

        package init(id: RunID, worker: String, name: String) {
            self.id = id
            self.worker = worker
            self.name = name
        }
    }

    /// The driver comes first.
    package let processes: [Process]
    /// An index into `processes` for each lane. The driver has lane 0.
    package private(set) var owners: [Int]
    /// For each lane, the processes that keep a copy of its state.
    package private(set) var standbys: [[Int]]

    /// Gives all processes the same number of lanes, or one more, and prefers local copies.
    /// - Parameters:
    ///   - processes: At most one for each lane.
    ///   - copies: For each process, the changelog offset of its copy of each lane, or 0.
    ///   - standbys: How many other workers follow each lane.
    package init(lanes: Int, processes: [Process], copies: [[Int64]], standbys count: Int) {
        self.processes = processes
        owners = Self.owners(lanes: lanes, processes: processes.count, copies: copies)
        standbys = owners.map { _ in [] }
        guard count > 0 else { return }
        // Any worker can get the driver, and with it lane 0.
        for lane in owners.indices {
            for _ in 0..<(lane == 0 ? processes.count : count) {
                guard let next = nextStandby(of: lane, copies) else { break }
                standbys[lane].append(next)
            }
        }
    }

    private static func owners(lanes: Int, processes: Int, copies: [[Int64]]) -> [Int] {
        var owners = [Int?](repeating: nil, count: lanes)
        var counts = [Int](repeating: 0, count: processes)
        let (share, larger) = lanes.quotientAndRemainder(dividingBy: processes)
        func hasRoom(_ process: Int) -> Bool {
            counts[process] < share
                || counts[process] == share && counts.count { $0 > share } < larger
        }
        func assign(_ lane: Int, to process: Int) {
            guard owners[lane] == nil, hasRoom(process) else { return }
            owners[lane] = process
            counts[process] += 1
        }
        assign(0, to: 0)
        // A lane with few copies has the first choice, and takes the newest.
        var choices: [(holders: Int, offset: Int64, lane: Int, process: Int)] = []
        for lane in 0..<lanes {
            let holders = copies.indices.filter { copies[$0][lane] > 0 }
            choices += holders.map { (holders.count, -copies[$0][lane], lane, $0) }
        }
        choices.sort { ($0.holders, $0.lane, $0.offset) < ($1.holders, $1.lane, $1.offset) }
        for choice in choices { assign(choice.lane, to: choice.process) }
        // If all processes with a lane's copy are full, other lanes move to their other copies.
        func move(_ lane: Int, avoiding tried: inout Set<Int>) -> Bool {
            for process in copies.indices where copies[process][lane] > 0 {
                guard tried.insert(process).inserted else { continue }
                if hasRoom(process) {
                    counts[process] += 1
                } else {
                    let others = (1..<lanes).filter { owners[$0] == process }
                    guard others.contains(where: { move($0, avoiding: &tried) }) else { continue }
                }
                owners[lane] = process
                return true
            }
            return false
        }
        for lane in 0..<lanes where owners[lane] == nil {
            var tried: Set<Int> = []
            _ = move(lane, avoiding: &tried)
        }
        for lane in 0..<lanes where owners[lane] == nil {
            let inTurn = (0..<processes).map { ($0 + lane) % processes }
            assign(lane, to: inTurn.min { counts[$0] < counts[$1] } ?? 0)
        }
        return owners.map { $0 ?? 0 }
    }

    /// The lanes of one owner get different standbys, so that all of them can move there.
    private func nextStandby(of lane: Int, _ copies: [[Int64]]) -> Int? {
        let taken = Set((standbys[lane] + [owners[lane]]).map { processes[$0].worker })
        func cost(_ process: Int) -> (Int, Int, Int) {
            let followed = followed(by: process).filter { $0 > 0 }
            let ofOwner = followed.count { owners[Int($0)] == owners[lane] }
            return (ofOwner, copies[process][lane] > 0 ? 0 : 1, followed.count)
        }
        return processes.indices.filter { !taken.contains(processes[$0].worker) }
            .min { cost($0) < cost($1) }
    }

    package func lanes(of process: Int) -> [Int32] {
        owners.indices.filter { owners[$0] == process }.map { Int32($0) }
    }

    /// The lanes for which a process is a standby.
    package func followed(by process: Int) -> [Int32] {
        standbys.indices.filter { standbys[$0].contains(process) }.map { Int32($0) }
    }

    /// The only process that may write to a partition of the query's output. It does not depend on
    /// the topic's number of partitions, about which the processes may disagree.
    package func writer(ofPartition index: Int32, of topic: String) -> Int {
        Int((UInt(Origin.hash(ofTopic: topic)) + UInt(index)) % UInt(processes.count))
    }
}
