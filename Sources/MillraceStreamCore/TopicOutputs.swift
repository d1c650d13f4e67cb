internal import MillraceBase
internal import MillraceClientCore
internal import MillraceStreams

/// The results that a lane's sinks have written in the current batch.
final class TopicOutputs {
    private let wiring: Wiring
    private let limits: [String: TopicLimits]

    init(_ wiring: Wiring, limits: [String: TopicLimits]) {
        (self.wiring, self.limits) = (wiring, limits)
    }

    /// Gives the installed sinks their topics' limits and the chunk of source records.
    func connect(reading chunk: RecordChunk) {
        for writer in wiring.outputs {
            writer.limits = limits[writer.topic] ?? TopicLimits()
            writer.sourceRecord = { chunk.current }
        }
    }

    var count: Int { wiring.outputs.reduce(0) { $0 + $1.records.count } }

    /// Hands out the results, once.
    func take(_ body: (ProducerRecord) -> Void) {
        for writer in wiring.outputs {
            writer.take { record, headers in
                body(
                    ProducerRecord(
                        topic: writer.topic, key: record.keyBytes.map { Array($0) },
                        value: record.valueBytes.map { Array($0) },
                        headers: headers.isEmpty ? [] : headers.map(\.forProducer),
                        timestamp: Timestamp(record.time)))
            }
        }
    }
}
