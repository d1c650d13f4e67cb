package import MillraceBase
package import MillraceClientCore
internal import MillraceRecords
internal import MillraceStreams

/// A record of which no element could be made, or which a function has refused.
package struct BadRecord: Error, Hashable, Sendable, CustomStringConvertible {
    /// Nil: what was refused is no record of a topic, but what became of some.
    package var place: Place?
    /// The operator, as the plan shows it.
    package var node: String
    package var cause: String
    var key: [UInt8]?
    var value: [UInt8]?

    package struct Place: Hashable, Sendable {
        package var partition: NamedPartition
        package var offset: Offset
    }

    package var description: String {
        guard let place else { return "\(node) failed on a result: \(cause)" }
        return "\(node) failed on the record at offset \(place.offset.rawValue) of "
            + "\(place.partition): \(cause)"
    }

    /// The record as it was, with its cause and its place in headers.
    func letter(to topic: String) -> ProducerRecord {
        var headers = [
            RecordHeader(key: "cause", value: Array(cause.utf8)),
            RecordHeader(key: "operator", value: Array(node.utf8)),
        ]
        if let place {
            headers += [
                RecordHeader(key: "topic", value: Array(place.partition.topic.utf8)),
                RecordHeader(key: "partition", value: Array("\(place.partition.index)".utf8)),
                RecordHeader(key: "offset", value: Array("\(place.offset.rawValue)".utf8)),
            ]
        }
        return ProducerRecord(topic: topic, key: key, value: value, headers: headers)
    }
}
