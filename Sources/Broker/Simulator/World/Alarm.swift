internal import MillraceBase

/// Wakes a machine when it next wants to be told that time has passed.
final class Alarm {
    private unowned let timeline: Timeline
    private var wakesAt = Int64.max

    init(_ timeline: Timeline) { self.timeline = timeline }

    /// The machine's deadline is this one now; one that was set before may come as well.
    func set(_ deadline: Instant, _ wake: @escaping () -> Void) {
        guard deadline != .distantFuture else { return }
        let time = max(deadline.nanoseconds, timeline.now + 1000)
        guard time < wakesAt else { return }
        wakesAt = time
        timeline.at(time) { [weak self] in
            guard let self, wakesAt == time else { return }
            wakesAt = .max
            wake()
        }
    }
}
