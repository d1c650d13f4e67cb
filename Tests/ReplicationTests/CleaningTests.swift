import MillraceBase
import Storage
import Testing

/// When a replica forgets deletions.
struct CleaningTests {
    /// A follower that hears its leader, but no controller, believes that all are in sync. Whoever
    /// copies its log later would keep the key.
    @Test(arguments: [true, false])
    func deletionsStayWhereNoControllerIsHeard(isHeard: Bool) throws {
        var config = LogConfig()
        (config.compacts, config.deletes, config.minCleanableRatio) = (true, false, 0)
        config.segmentBytes = 100
        let (leader, follower) = (
            try TestReplica(1, config: config), try TestReplica(2, config: config)
        )
        for replica in [leader, follower] {
            try replica.assign(leader: 1, epoch: 0, change: 0, isr: [1, 2, 3])
        }
        for replica in [leader, follower] { replica.pass(100) }
        let changed = leader.now.instant
        try leader.assign(leader: 1, epoch: 0, change: 1, isr: [1, 2])
        try leader.written(try leader.append(of: 1))
        try leader.written(try leader.append(of: 1, isDeletion: true))
        for _ in 0..<3 {
            for _ in 0..<3 {
                try leader.written(try leader.append(of: 2))
                try follower.fetch(from: leader)
            }
            try follower.flush()
            try follower.clean(known: isHeard ? follower.now.instant : changed)
            for replica in [leader, follower] { replica.pass(100_000) }
        }
        #expect(follower.mark > 5)
        #expect(try follower.lastWords(below: follower.end).keys.contains(1) == !isHeard)
    }

    /// Of two changes that are told as one the first may have taken out a replica.
    /// A power cut could take the deletion from it that it has only just copied.
    @Test(arguments: [1, 2] as [Int32])
    func deletionsStayWhereAReplicaMayHaveBeenAway(change: Int32) throws {
        var config = LogConfig()
        (config.compacts, config.deletes, config.minCleanableRatio) = (true, false, 0)
        config.segmentBytes = 100
        let leader = try TestReplica(1, config: config)
        try leader.assign(leader: 1, epoch: 0, change: 0, isr: [1, 2, 3])
        try leader.written(try leader.append(of: 1, isDeletion: true))
        func clean() throws {
            for _ in 0..<3 { try leader.written(try leader.append(of: 2)) }
            for node in [2, 3] as [Int32] { leader.isFetched(by: node, offset: leader.end) }
            try leader.flush()
            try leader.clean(known: leader.now.instant)
        }
        try clean()
        leader.pass(100_000)
        try leader.assign(leader: 1, epoch: 0, change: change, isr: [1, 2, 3])
        try clean()
        #expect(try leader.lastWords(below: leader.end).keys.contains(1) == (change == 2))
    }

    /// The first leader still has a key and its tombstone. The second has removed both.
    @Test(arguments: [true, false])
    func replicaThatCopiesFromTwoLeadersKeepsNoDeletedKey(reportsDeletions: Bool) throws {
        var config = LogConfig()
        config.compacts = true
        config.deletes = false
        config.minCleanableRatio = 0
        config.segmentBytes = 100
        let first = try TestReplica(1, config: config)
        let second = try TestReplica(2, config: config)
        second.reportsDeletions = reportsDeletions
        for replica in [first, second] {
            try replica.assign(leader: 1, epoch: 0, change: 0, replicas: [1, 2], isr: [1, 2])
        }
        try first.written(try first.append(of: 1))
        try first.written(try first.append(of: 1, isDeletion: true))
        for _ in 0..<3 {
            for _ in 0..<3 {
                try first.written(try first.append(of: 2))
                while try second.fetch(from: first) == .appended {}
            }
            try second.flush()
            try second.clean(known: second.now.instant)
            for replica in [first, second] { replica.pass(100_000) }
        }
        try #require(try second.lastWords(below: second.end)[1] == nil)

        let added = try TestReplica(3, config: config)
        for replica in [first, second, added] {
            try replica.assign(leader: 1, epoch: 0, change: 1, isr: [1, 2])
        }
        try added.fetch(from: first, bytesMax: 1)
        for replica in [second, added] {
            try replica.assign(leader: 2, epoch: 1, change: 2, isr: [2])
        }
        while try added.fetch(from: second) != .nothing {}

        #expect(added.end == second.end)
        #expect(try added.lastWords(below: added.end).keys.contains(1) == !reportsDeletions)
    }
}
