internal import MillraceClientCore
internal import MillraceRecords

/// The flags of `millrace produce` that turn input into records.
struct ProduceOptions {
    let topic: String
    let framing: RecordFraming
    let keyDelimiter: [UInt8]?
    let limit: Int
    private let key: [UInt8]?
    private let partition: Int32?
    private let headers: [RecordHeader]
    private let isEmptyNull: Bool

    init(_ invocation: Invocation) throws(CLIError) {
        func delimiter(_ name: String) throws(CLIError) -> [UInt8]? {
            guard let text = invocation.text(name), !text.isEmpty else { return nil }
            return try Escapes.bytes(of: text, flag: "--\(name)")
        }
        topic = invocation.argument(0) ?? ""
        let delimited = try delimiter("delimiter").map(RecordFraming.delimited)
        framing = invocation.has("whole-files") ? .wholeFiles : delimited ?? .lines
        keyDelimiter = try delimiter("key-delimiter")
        limit = invocation.integer("count") ?? .max
        key = invocation.text("message-key").map { Array($0.utf8) }
        partition = invocation.integer("partition").map { Int32(clamping: $0) }
        headers = try invocation.pairs("header").map {
            RecordHeader(key: $0.key, value: Array($0.value.utf8))
        }
        isEmptyNull = invocation.has("null")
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
