/// Whose disk may be lost for good, and who may be taken out of the quorum by hand: of every set of
/// voters that any log may have, a majority never lost its disk. The others have forgotten their
/// votes, and what they had confirmed.
struct Seats {
    private let voters: Int
    /// Hosts that have been given a new disk.
    private var renewed: Set<Int> = []
    /// Hosts that have been taken out, one at a time; an old log may still say so of any.
    private var removed: Set<Int> = []

    init(voters: Int) { self.voters = voters }

    /// Notes that the host gets another disk, if it may.
    mutating func renew(_ host: Int) -> Bool {
        let before = renewed
        renewed.insert(host)
        if !isSafe { renewed = before }
        return isSafe && renewed.contains(host)
    }

    /// Notes that the host leaves the quorum, if it may.
    mutating func remove(_ host: Int) -> Bool {
        let before = removed
        removed.insert(host)
        if !isSafe { removed = before }
        return isSafe && removed.contains(host)
    }

    private var isSafe: Bool {
        2 * renewed.count < voters
            && removed.allSatisfy { 2 * renewed.subtracting([$0]).count < voters - 1 }
    }
}
