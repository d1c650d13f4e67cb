internal import MillraceBase
internal import MillraceClientCore
internal import MillraceStreams

/// The results that a lane's sinks have written in the current batch.
final class TopicOutputs {
    private let wiring: Wiring
    private let limits: [String: TopicLimits]

    /// Created before the operators are installed.
    init(_ wiring: Wiring, limits: [String: TopicLimits]) {
        (self.wiring, self.limits) = (wiring, limits)
    }

    var count: Int { wiring.outputs.reduce(0) { $0 + $1.records.count } }

    /// Hands out the results, once.
    func take(_ body: (ProducerRecord) -> Void) {
        for (topic, written) in wiring.outputs {
            written.forEach { record, _ in
                body(
                    ProducerRecord(
                        topic: topic, key: record.keyBytes.map { Array($0) },
                        value: record.valueBytes.map { Array($0) },
                        timestamp: Timestamp(record.time)))
            }
            written.removeAll()
        }
    }
}
