internal import MillraceBase

/// A thread of a simulated process. It does one thing after another, a little later than it was
/// told to, and nothing while the process is paused or once it is dead.
final class SimulatedThread {
    unowned let process: SimulatedProcess
    unowned let world: World
    let host: Int
    private var busyUntil: Int64 = 0

    init(_ process: SimulatedProcess) {
        (self.process, world, host) = (process, process.world, process.host)
    }

    /// What the process's clocks say.
    var moment: Moment { process.clock.moment(at: world.timeline.now) }

    /// Does something behind all that it was told before.
    func run(_ body: @escaping () -> Void) {
        busyUntil = max(busyUntil, world.timeline.now + world.plan.lag(using: &world.random))
        at(busyUntil, body)
    }

    /// Does something behind the rest, which takes so long.
    func run(taking time: Int64, _ body: @escaping () -> Void) {
        busyUntil = max(busyUntil, world.timeline.now) + time
        at(busyUntil, body)
    }

    func after(_ delay: Int64, _ body: @escaping () -> Void) {
        at(world.timeline.now + delay, body)
    }

    private func at(_ time: Int64, _ body: @escaping () -> Void) {
        let process = process
        world.timeline.at(time) { process.enter(body) }
    }
}

/// A loop's timer: one at a time, at the earliest time that is wanted.
final class LoopTimer {
    private let thread: SimulatedThread
    private let tick: () -> Void
    private var due: Int64 = .max

    init(_ thread: SimulatedThread, _ tick: @escaping () -> Void) {
        (self.thread, self.tick) = (thread, tick)
    }

    /// - Parameter deadline: by the process's clock.
    func set(_ deadline: Instant) {
        guard deadline != .distantFuture else { return }
        let now = thread.world.timeline.now
        // Time passes while a loop turns.
        let time = max(thread.process.clock.time(of: deadline), now + 1000)
        guard time < due else { return }
        due = time
        thread.after(time - now) { [unowned self] in
            // An earlier one has come in between.
            guard due == time else { return }
            due = .max
            tick()
        }
    }
}

/// A host's clocks: one begins anywhere at a boot, and runs faster or slower than time; the other
/// is off by some time.
struct HostClock {
    var bootedAt: Int64
    /// Nanoseconds that it gains in a millisecond.
    var drift: Int64
    var offsetMs: Int64
    /// What the monotonic clock said at the boot.
    private static let start: Int64 = 1_000_000_000
    /// 2026, in milliseconds since 1970.
    private static let epochMs: Int64 = 1_795_000_000_000

    func moment(at time: Int64) -> Moment {
        let passed = time - bootedAt
        return Moment(
            instant: Instant(nanoseconds: Self.start + passed + passed / 1_000_000 * drift),
            timestamp: Timestamp(Self.timestamp(at: time).rawValue + offsetMs))
    }

    /// The true time, which clients stamp their records with.
    static func timestamp(at time: Int64) -> Timestamp { Timestamp(epochMs + time / 1_000_000) }

    /// When the monotonic clock says this, or a little later.
    func time(of instant: Instant) -> Int64 {
        guard instant.nanoseconds < .max / 2 else { return .max / 2 }
        let shown = instant.nanoseconds - Self.start
        return bootedAt + shown - shown / (1_000_000 + drift) * drift + 1
    }
}
