internal import Synchronization

/// Keeps part of a data directory's file system free (`millrace.disk.min.free.bytes`).
///
/// One thread reports samples of the free space. Between samples, shards subtract the bytes that
/// they write, so a fast producer cannot use up the reserve unnoticed. Without a sample, nothing is
/// restricted. Safe on any thread.
package final class DiskReserve: Sendable {
    /// The setting's value; negative selects the default.
    private let setting = Atomic<Int64>(-1)
    private let minimum = Atomic<Int64>(0)
    private let free = Atomic<Int64>(0)
    /// The bytes of the appends that wait for a disk thread.
    private let queued = Atomic<Int64>(0)
    /// The size of the append that made the disk full; 0 while it is not full.
    private let rejectedBytes = Atomic<Int64>(0)
    private let low = Atomic<Bool>(false)
    private let fifthFree = Atomic<Bool>(true)
    private let drillEndMs = Atomic<Int64>(0)

    /// The threshold during a drill, which is above the size of any disk.
    private static let drillThreshold: Int64 = 1 << 60

    package init() {}

    /// The threshold in force; 0 if it is disabled.
    package var minFreeBytes: Int64 { minimum.load(ordering: .relaxed) }
    /// The last sample, less the bytes written since.
    package var freeBytes: Int64 { free.load(ordering: .relaxed) }
    /// Whether the broker takes no new replicas.
    package var isLow: Bool { low.load(ordering: .relaxed) || isFull }
    /// Whether the broker rejects Produce requests.
    package var isFull: Bool { rejectedBytes.load(ordering: .relaxed) > 0 }

    /// Whether retention may keep expired records for their readers.
    package var hasRoomForUnread: Bool { fifthFree.load(ordering: .relaxed) }

    /// Sets `millrace.disk.min.free.bytes`, which takes effect with the next sample.
    package func configure(minFreeBytes: Int64) { setting.store(minFreeBytes, ordering: .relaxed) }

    /// Raises the threshold above the disk's size until a time, in milliseconds since 1970.
    package func takeAllSpace(untilMs: Int64) { drillEndMs.store(untilMs, ordering: .relaxed) }

    /// Takes a new measurement, which may lack the appends that are queued or admitted meanwhile.
    /// It corrects the estimate only as far as those cannot explain the difference.
    package func sample(atMs now: Int64 = 0, measure: () throws -> DiskSpace) rethrows {
        let before = freeBytes
        let waiting = queued.load(ordering: .relaxed)
        var space = try measure()

        let estimate = freeBytes
        let unwrittenMax = waiting + (before - estimate)
        space.usable = min(max(estimate, space.usable - unwrittenMax), space.usable)
        free.wrappingAdd(space.usable &- estimate, ordering: .relaxed)

        updateState(for: space, atMs: now)
    }

    /// A state ends only with a margin, so that it does not flap. The margin never exceeds the
    /// threshold, however large the rejected append was.
    private func updateState(for space: DiskSpace, atMs now: Int64) {
        let setting = setting.load(ordering: .relaxed)
        let configured = setting >= 0 ? setting : min(1 << 30, space.total / 20)
        let threshold = now < drillEndMs.load(ordering: .relaxed) ? Self.drillThreshold : configured

        minimum.store(threshold, ordering: .relaxed)
        fifthFree.store(setting == 0 || space.usable >= space.total / 5, ordering: .relaxed)
        let margin = low.load(ordering: .relaxed) ? threshold / 10 : 0
        low.store(space.usable - margin < threshold, ordering: .relaxed)
        let rejected = rejectedBytes.load(ordering: .relaxed)
        let available = space.usable - threshold / 10
        if threshold == 0 || available >= max(min(rejected, threshold), threshold / 100) {
            _ = rejectedBytes.compareExchange(expected: rejected, desired: 0, ordering: .relaxed)
        } else if available < 0, rejected == 0 {
            rejectedBytes.store(1, ordering: .relaxed)
        }
    }

    /// Subtracts written bytes from the last sample.
    package func wrote(_ bytes: Int) { free.wrappingSubtract(Int64(bytes), ordering: .relaxed) }

    /// Notes that an append waits for a disk thread, until `dequeued` reports its write.
    package func enqueued(_ bytes: Int) { queued.wrappingAdd(Int64(bytes), ordering: .relaxed) }

    package func dequeued(_ bytes: Int) { enqueued(-bytes) }

    /// Whether a producer's append leaves a tenth of the threshold free. After a rejection, all
    /// appends are rejected until a sample shows room for the rejected one.
    package func admitsProduced(_ bytes: Int) -> Bool {
        let threshold = minFreeBytes
        guard threshold > 0 else { return true }
        guard !isFull else { return false }
        if freeBytes - Int64(bytes) >= threshold / 10 { return true }
        rejectedBytes.store(max(1, Int64(bytes)), ordering: .relaxed)
        return false
    }

    /// Whether an append that may use the reserve leaves room for the metadata log.
    package func admitsReserved(_ bytes: Int) -> Bool {
        freeBytes - Int64(bytes) >= min(minFreeBytes / 40, 32 << 20)
    }

    /// Whether a follower's append leaves a twentieth of the threshold free. This is less than a
    /// leader keeps, so that followers with equal disks can copy all that it has accepted.
    package func admitsReplicated(_ bytes: Int) -> Bool {
        let threshold = minFreeBytes
        if threshold == 0 || freeBytes - Int64(bytes) >= threshold / 20 { return true }
        rejectedBytes.max(max(1, Int64(bytes)), ordering: .relaxed)
        return false
    }
}
