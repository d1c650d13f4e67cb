internal import MillraceBase
internal import MillraceClientCore
internal import MillraceStreams

/// Applies `job.badRecords` to the errors of a lane's operators.
final class Rejections {
    private let scope: LaneScope
    private let wiring: Wiring
    /// The records of the source partition that is being read.
    private let chunk: RecordChunk
    /// That partition; nil while no source is read.
    var source: (partition: NamedPartition, topicHash: UInt32)?
    private var letters: [BadRecord] = []
    /// Why this batch must not be committed.
    private(set) var failure: BadRecord?
    private(set) var count = 0

    init(_ scope: LaneScope, _ wiring: Wiring, reading chunk: RecordChunk) {
        (self.scope, self.wiring, self.chunk) = (scope, wiring, chunk)
    }

    /// The origin of the source record that is being read.
    var sourceOrigin: Origin {
        guard let source, let (_, offset) = chunk.current else { return .none }
        return Origin(
            topic: source.topicHash, partition: source.partition.index, offset: offset.rawValue)
    }

    /// Handles an error of a format or of one of the job's functions.
    func reject(_ node: Int, _ error: any Error) {
        var record = BadRecord(node: scope.plan.nodes[node].kind, cause: "\(error)")
        if let source, let (raw, offset) = chunk.current {
            record.place = BadRecord.Place(partition: source.partition, offset: offset)
            record.key = raw.keyBytes.map { Array($0) }
            record.value = raw.valueBytes.map { Array($0) }
        } else if let element = wiring.subject.pointee {
            record.place = place(of: element.origin)
            (record.key, record.value) = (Array(element.key), element.value.map { Array($0) })
        }
        count += 1
        if scope.plan.badRecords == .stop || record.place == nil {
            failure = failure ?? record
        } else {
            letters.append(record)
        }
    }

    /// Handles an error that no dead letter can stand for.
    func fail(_ part: String, _ error: any Error) {
        failure = failure ?? BadRecord(node: part, cause: "\(error)")
    }

    private func place(of origin: Origin) -> BadRecord.Place? {
        scope.plan.inputTopics.first { Origin.hash(ofTopic: $0) == origin.topic }.map {
            BadRecord.Place(
                partition: NamedPartition($0, origin.partition), offset: Offset(origin.offset))
        }
    }

    var hasLetters: Bool { !letters.isEmpty }

    /// Hands out this batch's dead letters, once.
    func takeLetters(_ body: (ProducerRecord) -> Void) {
        for letter in letters { body(letter.letter(to: scope.topics.errors)) }
        letters = []
    }
}
