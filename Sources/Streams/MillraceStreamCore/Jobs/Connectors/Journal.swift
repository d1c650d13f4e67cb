package import MillraceClientCore
internal import MillraceRecords
package import MillraceStreams

/// The format of a source's records in its journal topic.
///
/// A record's location is in the header `source`. A bad record has no value, so formats skip it;
/// its cause and its bytes are in the headers `rejected` and `original`. The journal of a lookup
/// table also has a mark, without a value, after the records that existed when its reader opened.
package enum Journal {
    static let locationHeader = "source"
    static let causeHeader = "rejected"
    static let originalHeader = "original"
    private static let markHeader = "caught-up"

    /// The journal record for a source record.
    package static func record(
        _ record: SourceBatch.Record, topic: String, partition: Int32?
    ) -> ProducerRecord {
        let location = record.location.map { Array($0.utf8) }
        if let cause = record.rejection {
            return Self.record(rejecting: record.value, at: location, cause: cause, topic: topic)
        }
        return ProducerRecord(
            topic: topic, partition: partition, key: record.key, value: record.value,
            headers: location.map { [RecordHeader(key: locationHeader, value: $0)] } ?? [],
            timestamp: record.time)
    }

    /// The journal record for a record that its source has rejected.
    static func record(
        rejecting value: [UInt8], at location: [UInt8]?, cause: String, topic: String
    ) -> ProducerRecord {
        var headers = location.map { [RecordHeader(key: locationHeader, value: $0)] } ?? []
        headers.append(RecordHeader(key: causeHeader, value: Array(cause.utf8)))
        headers.append(RecordHeader(key: originalHeader, value: value))
        return ProducerRecord(topic: topic, partition: 0, value: nil, headers: headers)
    }

    /// The mark that the source has caught up.
    static func mark(topic: String, partition: Int32) -> ProducerRecord {
        ProducerRecord(
            topic: topic, partition: partition, value: nil,
            headers: [RecordHeader(key: markHeader, value: [])])
    }

    static func markCount(in chunk: RecordChunk) -> Int {
        guard chunk.all.contains(where: { $0.value == nil }) else { return 0 }
        var count = 0
        chunk.records.forEachWithDetails { raw, details in
            if raw.value == nil, details.headers.first?.name == markHeader { count += 1 }
        }
        return count
    }

    /// Why the source has rejected a record.
    static func cause(in headers: [TopicHeader]) -> String? {
        headers.first { $0.name == causeHeader }?.text
    }

    /// Gives a bad journal record its location and its original bytes.
    static func describe(_ record: inout BadRecord) {
        record.location = record.headers.first { $0.name == locationHeader }?.text
        record.value = record.value ?? record.headers.first { $0.name == originalHeader }?.value
        record.showRowAsJSON()
        record.headers.removeAll { $0.name == causeHeader || $0.name == originalHeader }
    }
}
