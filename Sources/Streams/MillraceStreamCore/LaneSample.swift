internal import MillraceBase

/// One point of a lane's history. The status topic keeps an hour of them under reused keys, so
/// compaction bounds the history.
package struct LaneSample: StatusRecord, Equatable, Sendable {
    package static let keyPrefix = "sample/"
    package static let intervalMs: Int64 = 15_000
    package static let slots: Int64 = 240

    package var lane: Int32
    /// The start of the interval, in milliseconds since 1970.
    package var time: Int64
    package var inputRate: Double?
    package var outputRate: Double?
    package var lag: Int64
    package var processMs: Double
    package var commitMs: Double
    /// How far the watermark is behind the clock.
    package var delayMs: Int64?

    package var key: [UInt8] {
        Array("\(Self.keyPrefix)\(lane)/\(time / Self.intervalMs % Self.slots)".utf8)
    }
}

/// Derives samples, and the time of the last dropped record, from the reports of one process.
package struct LaneSampler {
    private struct Trail {
        var interval: Int64?
        var rates = (input: 0.0, output: 0.0, reports: 0.0)
        var dropped = 0
        var droppedAt: Timestamp?
    }

    private var trails: [Int32: Trail] = [:]

    package init() {}

    /// Sets `droppedAt`, and returns a sample for the first report of each interval. Its rates are
    /// the means since the previous sample.
    package mutating func note(_ status: inout LaneStatus) -> LaneSample? {
        var trail = trails[status.lane] ?? Trail()
        defer { trails[status.lane] = trail }
        let dropped = status.badRecords &+ status.lateRecords &+ status.lostRecords
        if dropped > trail.dropped { (trail.dropped, trail.droppedAt) = (dropped, status.at) }
        status.droppedAt = trail.droppedAt
        if let rate = status.inputRate {
            trail.rates.input += rate
            trail.rates.output += status.outputRate ?? 0
            trail.rates.reports += 1
        }
        let interval = status.at.rawValue / LaneSample.intervalMs
        guard interval != trail.interval else { return nil }
        let rates = trail.rates
        (trail.interval, trail.rates) = (interval, (0, 0, 0))
        func mean(_ sum: Double) -> Double? {
            rates.reports > 0 ? (sum / rates.reports * 10).rounded() / 10 : nil
        }
        let watermark = status.slowest.flatMap { $0.hasEnded == true ? nil : $0.reached }
        return LaneSample(
            lane: status.lane, time: interval * LaneSample.intervalMs, inputRate: mean(rates.input),
            outputRate: mean(rates.output), lag: status.lag, processMs: status.lastBatch.processMs,
            commitMs: status.lastBatch.commitMs,
            delayMs: watermark.map { status.at.rawValue &- $0.rawValue })
    }
}
