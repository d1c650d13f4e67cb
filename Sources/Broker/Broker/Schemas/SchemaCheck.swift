internal import MillraceBase
internal import MillraceRecords

/// Checks that the keys or the values of a batch name schemas of their subject.
struct SchemaCheck {
    /// The records that failed.
    struct Findings {
        var records: [RecordRefusal] = []
        /// Whether a record names no schema at all, so that a newer index cannot help.
        var isFinal = false
    }

    private static let findingsMax = 1000
    private let isKey: Bool
    private let subject: String
    private let headerName: [UInt8]

    init(topic: String, isKey: Bool) {
        self.isKey = isKey
        subject = topic + (isKey ? "-key" : "-value")
        headerName = Array((isKey ? "__key_schema_id" : "__value_schema_id").utf8)
    }

    func run(
        _ payload: UnsafeRawBufferPointer, count: Int32, _ index: SchemaIndex,
        into findings: inout Findings
    ) throws(RecordsError) {
        var records = RecordIterator(payload: payload, count: count)
        var accepted: SchemaReference?
        while let record = try records.next(), findings.records.count < Self.findingsMax {
            guard let data = isKey ? record.key : record.value else { continue }
            let header = record.headerCount > 0 ? try? header(of: record) : nil
            let reference = Self.reference(header ?? data)
            if let reference, reference == accepted || index.contains(reference, in: subject) {
                accepted = reference
                continue
            }
            if reference == nil { findings.isFinal = true }
            findings.records.append(
                RecordRefusal(batchIndex: count - records.remaining - 1, message: text(reference)))
        }
    }

    private func text(_ reference: SchemaReference?) -> String {
        switch reference {
        case .id(let id)?: "schema ID \(id) is not registered under the subject \(subject)"
        case .guid?: "the schema GUID is not registered under the subject \(subject)"
        case nil:
            "the record's \(isKey ? "key" : "value") has no schema ID; serialize it with a "
                + "schema of the subject \(subject)"
        }
    }

    private static func reference(_ bytes: UnsafeRawBufferPointer) -> SchemaReference? {
        var reader = ByteReader(bytes)
        switch try? reader.readUInt8() {
        case 0: return try? .id(reader.readInt32())
        case 1: return try? .guid(reader.readUuid())
        default: return nil
        }
    }

    /// The value of the last schema header, which deserializers prefer to a prefix.
    private func header(of record: RecordView) throws(CodecError) -> UnsafeRawBufferPointer? {
        var reader = ByteReader(record.headerBytes)
        var found: UnsafeRawBufferPointer?
        for _ in 0..<record.headerCount {
            let name = try reader.readSlice(Int(try reader.readVarint()))
            let length = Int(try reader.readVarint())
            let value = length < 0 ? nil : try reader.readSlice(length)
            if name.count == headerName.count, name.elementsEqual(headerName) { found = value }
        }
        return found
    }
}
