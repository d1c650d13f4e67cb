internal import MillraceBase
internal import MillraceStreams
internal import SQLValues

/// Spark's `withWatermark`. It passes on all rows and measures their event times.
final class WatermarkOperator {
    let stream: Int
    private let context: OperatorContext
    private let column: Int
    private let delay: Int64
    /// The first lane stores the watermark of all lanes.
    private let store: StateStore
    private let (key, value) = (StoreKey().append(bucket: 0), ValueWriter())
    private var seen = TriggerReport.EventTimes()
    private var hasWarned = false

    static func schemas(of state: String) -> [StateSchema] {
        [StateSchema(state, layout: .bucket(lanes: 1))]
    }

    init(_ context: OperatorContext, column: Int, delay: Int64, stream: Int, state: String) {
        (self.context, self.column, self.delay, self.stream) = (context, column, delay, stream)
        store = context.wiring.stateStore(state)
        context.lane.triggers.watermarks[context.node] = self
    }

    func receive(_ batch: Batch) {
        let (nulls, values) = (batch.columns[column].nulls, batch.columns[column].integers)
        let ahead = context.query.settings.eventTimeAhead
        var times = seen
        for row in batch.rows {
            // Spark counts NULL as the start of 1970.
            let time = nulls[row] ? 0 : values[row].flooredMilliseconds
            if let ahead, isInFuture(time, of: batch.details[row], by: ahead) { continue }

            let weight = batch.details[row].weight
            (times.minimum, times.maximum) = (min(times.minimum, time), max(times.maximum, time))
            times.count &+= weight
            times.sum &+= Int128(time) &* Int128(weight)
        }
        seen = times
        context.emit(batch)
    }

    /// A row without a Kafka timestamp is compared with the time of its trigger.
    private func isInFuture(_ time: Int64, of row: RowDetails, by ahead: Int64) -> Bool {
        let record = row.recordTime > 0 ? row.recordTime : context.lane.triggers.times.timestamp
        guard time - ahead > record else { return false }

        if !hasWarned {
            hasWarned = true
            context.wiring.warn(
                "event time \(Timestamp(time).bounded.rfc3339) is further ahead than "
                    + "spark.millrace.maxEventTimeAhead; such rows are processed, but do not move "
                    + "the watermark")
        }
        return true
    }

    func takeTimes() -> TriggerReport.EventTimes {
        defer { seen = .init() }
        return seen
    }

    /// - Parameter times: those of all lanes in this trigger.
    /// - Returns: the stream's watermark in milliseconds.
    func advance(by times: TriggerReport.EventTimes) -> Int64 {
        if context.lane.triggers.times.resetsWatermark {
            value.reset().append(integer: 0)
            store.put(key.bytes, value.bytes)
        }

        var watermark: Int64 = 0
        store.get(key.bytes) { watermark = ValueReader.integer(in: $0, column: 0) }
        guard times.count > 0, times.maximum - delay > watermark else { return watermark }
        value.reset().append(integer: times.maximum - delay)
        store.put(key.bytes, value.bytes)
        return times.maximum - delay
    }
}
