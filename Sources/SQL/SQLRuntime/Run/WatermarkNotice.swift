internal import MillraceBase
internal import MillraceClientCore
internal import MillraceStreams
internal import QueryHost

/// Explains why a query that waits for event time has no new results.
struct WatermarkNotice {
    private static let firstDelay = Duration.seconds(2)

    private var results = 0
    private var due = ContinuousClock.now + firstDelay
    private var delay = firstDelay
    private var shown = ""

    /// - Parameter results: how many rows the query has written.
    /// - Returns: a message, if one is due and differs from the last.
    mutating func update(results: Int, lanes: LocalLanes, inputs: [NamedPartition]) -> String? {
        let now = ContinuousClock.now
        if results != self.results {
            self.results = results
            due = now + delay
        }
        guard now >= due else { return nil }
        guard let text = Self.describe(lanes, inputs), text != shown else {
            due = now + .seconds(1)
            return nil
        }
        delay = min(delay * 2, .seconds(60))
        shown = text
        due = now + delay
        return text
    }

    private static func describe(_ lanes: LocalLanes, _ inputs: [NamedPartition]) -> String? {
        let timed = inputs.compactMap { input in lanes.watermark(of: input).map { ($0, input) } }
        let marks = lanes.operatorWatermarks.map { $0?.rawValue ?? .min }
        guard !timed.isEmpty, let watermark = marks.max() else { return nil }
        let start =
            "waiting for event time: "
            + (watermark == .min
                ? "there is no watermark yet" : "the watermark is \(Timestamp(watermark).rfc3339)")
        let idle = lanes.idlePartitions
        guard let (mark, slowest) = timed.filter({ !idle.contains($0.1) }).min(by: <) else {
            guard !lanes.plan.advanceWhenIdle else { return nil }
            return "\(start), and all partitions are idle. Later records will advance it; "
                + "--bounded closes all windows at the end of the input, and SET "
                + "'table.exec.source.advance-when-idle' = 'true' closes them as time passes"
        }
        let timeout = lanes.plan.idleTimeout.map { Double($0.wholeMilliseconds) / 1000 }
        let seconds = timeout.map { $0 == $0.rounded() ? "\(Int($0))" : "\($0)" }
        return "\(start), held back by \(lanes.plan.name(of: slowest))"
            + (mark == .min ? ", which has had no rows. " : ". ")
            + (seconds.map { "A partition is skipped after \($0) s without records" }
                ?? "Partitions without records are never skipped")
            + " ('table.exec.source.idle-timeout'); --bounded closes all windows"
    }
}
