internal import Glibc
internal import MillraceBase
internal import MillraceStreams

/// The directory that holds one job's copies on a host. Several processes may share it.
///
/// A lane's copy is `lane-LANE.SLOT`. A lane has more than one slot if another process held the
/// first: a standby on the same host, or a frozen predecessor.
struct StateDirectory {
    private let location: StateCopyLocation
    private let now: Int64

    init(_ location: StateCopyLocation, now: Int64) {
        self.location = location
        self.now = now
    }

    private func path(_ lane: Int32, _ slot: Int) -> String {
        "\(location.directory)/lane-\(lane).\(slot)"
    }

    private var slots: [(lane: Int32, slot: Int)] {
        (SystemFiles.names(in: location.directory) ?? []).compactMap { name in
            let parts = name.dropFirst("lane-".count).split(separator: ".")
            guard name.hasPrefix("lane-"), parts.count == 3, parts[2] == "lock",
                let lane = Int32(parts[0]), let slot = Int(parts[1])
            else { return nil }
            return (lane, slot)
        }
    }

    /// The offset of a copy that can be continued.
    private func usableOffset(_ stamp: CopyStamp?) -> Int64? {
        guard let stamp, stamp.obsolescence(in: location, now: now) == nil else { return nil }
        return stamp.offset
    }

    /// Locks the lane's newest free copy, or else an empty slot. Its other free copies are erased.
    func acquire() throws(StateCopyError) -> CopySlot {
        let lane = location.lane
        try Files.createDirectories(location.directory)
        let numbers = slots.filter { $0.lane == lane }.map(\.slot).sorted()
        let deadline = ContinuousClock.now + location.lockWait
        while true {
            var free: [CopySlot] = []
            for number in numbers {
                if let slot = try CopySlot.lock(path(lane, number)) { free.append(slot) }
            }
            let offsets = free.map { usableOffset($0.published) ?? -1 }
            // The previous owner may be closing its copy, which is faster than a rebuild.
            let shouldWait = free.count < numbers.count && !offsets.contains { $0 > 0 }
            if shouldWait, ContinuousClock.now < deadline {
                free = []
                usleep(20_000)
                continue
            }
            guard let best = offsets.indices.max(by: { offsets[$0] < offsets[$1] }) else { break }
            for index in free.indices where index != best { try? free[index].erase() }
            return free[best]
        }
        var number = 0
        while true {
            if let slot = try CopySlot.lock(path(lane, number)) { return slot }
            number += 1
        }
    }

    /// The offset of the newest copy of each lane that this process holds or could lock.
    func offsets() -> [Int32: Int64] {
        var newest: [Int32: Int64] = [:]
        for (lane, number) in slots {
            let (stamp, isLocked) = CopySlot.inspect(path(lane, number))
            guard let offset = usableOffset(stamp), !isLocked || stamp?.process == getpid()
            else { continue }
            newest[lane] = max(newest[lane] ?? 0, offset)
        }
        return newest
    }

    /// Erases the free copies that would have to be rebuilt.
    func removeObsoleteCopies() {
        for (lane, number) in slots {
            let path = path(lane, number)
            // Locking a good copy, even briefly, could send a starting lane to another slot.
            guard Files.exists(path), usableOffset(CopySlot.inspect(path).stamp) == nil,
                let slot = try? CopySlot.lock(path), usableOffset(slot.published) == nil
            else { continue }
            try? slot.erase()
        }
    }
}
