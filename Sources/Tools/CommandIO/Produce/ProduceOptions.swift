internal import MillraceClientCore
package import MillraceRecords
package import MillraceSchemaClient

/// The flags of `millrace produce` that turn input into records.
package struct ProduceOptions {
    package let topic: String
    let framing: RecordFraming
    let keyDelimiter: [UInt8]?
    let limit: Int
    /// Encode the JSON of keys and values.
    package var schemas: (key: JSONToFramed?, value: JSONToFramed?)
    private let key: [UInt8]?
    private let partition: Int32?
    private let headers: [RecordHeader]
    private let isEmptyNull: Bool

    package init(
        topic: String, framing: RecordFraming, keyDelimiter: [UInt8]?, limit: Int, key: [UInt8]?,
        partition: Int32?, headers: [RecordHeader], isEmptyNull: Bool
    ) {
        (self.topic, self.framing, self.keyDelimiter) = (topic, framing, keyDelimiter)
        (self.limit, self.key, self.partition) = (limit, key, partition)
        (self.headers, self.isEmptyNull) = (headers, isEmptyNull)
    }

    /// The record for one line, and whether the line lacks the key delimiter that `-K` names.
    func record(from bytes: ArraySlice<UInt8>) -> (ProducerRecord, lacksDelimiter: Bool) {
        let split = keyDelimiter.flatMap { bytes.firstRange(of: $0) }
        var record = ProducerRecord(
            topic: topic, partition: partition,
            key: split.map { Array(bytes[..<$0.lowerBound]) } ?? key,
            value: Array(bytes[(split?.upperBound ?? bytes.startIndex)...]), headers: headers)
        if isEmptyNull {
            if record.value?.isEmpty == true { record.value = nil }
            if record.key?.isEmpty == true { record.key = nil }
        }
        return (record, keyDelimiter != nil && split == nil)
    }
}
