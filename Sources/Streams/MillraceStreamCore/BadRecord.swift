package import MillraceBase
package import MillraceClientCore
internal import MillraceRecords
internal import MillraceStreams

/// A record or result that an operator could not decode, process or write.
package struct BadRecord: Error, Hashable, Sendable, CustomStringConvertible {
    /// The position of the input record; nil for a result of several records.
    package var place: Place?
    /// The operator, as the plan shows it.
    package var node: String
    package var cause: String
    /// Whether the lane stops whatever `job.badRecords` says.
    package var isFatal = false
    var key: [UInt8]?
    var value: [UInt8]?
    var headers: [TopicHeader] = []
    /// The topic that could not be written.
    var outputTopic: String?
    /// Where a source connector has read the record.
    package var location: String?

    package struct Place: Hashable, Sendable {
        package var partition: NamedPartition
        package var offset: Offset
    }

    package var description: String {
        if let location { return "\(node) failed on the record at \(location): \(cause)" }
        if let place {
            return "\(node) failed on the record at offset \(place.offset.rawValue) of "
                + "\(place.partition): \(cause)"
        }
        guard let key else { return "\(node) failed\(isFatal ? "" : " on a result"): \(cause)" }
        return "\(node) failed on the result with key \(Self.display(key)): \(cause)"
    }

    /// Makes a typed row of a journal or an outbox readable.
    mutating func showRowAsJSON() { value = value.map(TypedRow.readable) }

    /// The start of a key, as text or in hexadecimal.
    private static func display(_ key: [UInt8]) -> String {
        if let text = String(validating: key, as: UTF8.self), key.allSatisfy({ $0 >= 0x20 }) {
            let start = text.unicodeScalars.prefix(100)
            return "'\(String(start))'" + (start.endIndex < text.endIndex ? "…" : "")
        }
        return "0x" + key.prefix(32).hexText + (key.count > 32 ? "…" : "")
    }

    /// The dead letter: the record, with the cause and the position in additional headers.
    /// - Parameter bytesMax: the topic's `max.message.bytes`.
    func letter(to topic: String, bytesMax: Int) -> ProducerRecord {
        // An error can quote the whole record.
        var added = [
            TopicHeader("cause", text: String(cause.unicodeScalars.prefix(4096))),
            TopicHeader("operator", text: node),
        ]
        if let place {
            added += [
                TopicHeader("topic", text: place.partition.topic),
                TopicHeader("partition", text: "\(place.partition.index)"),
                TopicHeader("offset", text: "\(place.offset.rawValue)"),
            ]
        }
        if let outputTopic { added.append(TopicHeader("output-topic", text: outputTopic)) }
        var (key, value, all) = (key, value, headers + added)
        var size: Int { TopicLimits.batchBytes(key: key?.count, value: value?.count, headers: all) }
        if size > bytesMax {
            (value, all) = (nil, added + [TopicHeader("omitted-bytes", text: "\(size)")])
            if size > bytesMax { key = nil }
        }
        return ProducerRecord(topic: topic, key: key, value: value, headers: all.map(\.forProducer))
    }
}

extension TopicHeader {
    var forProducer: RecordHeader { RecordHeader(key: name, value: value) }
}
