internal import Coordinators
internal import MillraceBase
internal import MillraceRecords

/// How a record names its schema.
enum SchemaReference: Hashable {
    case id(Int32)
    case guid(Uuid)
}

/// The schemas of each subject, according to the committed records of `_schemas`.
struct SchemaIndex {
    private struct Subject {
        var versions: [Int64: [SchemaReference]] = [:]
        /// The number of versions that have each schema.
        var counts: [SchemaReference: Int] = [:]

        mutating func set(_ version: Int64, to references: [SchemaReference]?) {
            for old in versions[version] ?? [] {
                counts[old] = counts[old].flatMap { $0 > 1 ? $0 - 1 : nil }
            }
            versions[version] = references
            for new in references ?? [] { counts[new, default: 0] += 1 }
        }
    }

    private enum Change {
        case version(subject: String, Int64, [SchemaReference]?)
        case deletion(subject: String, through: Int64)
    }

    private var subjects: [String: Subject] = [:]
    /// The changes of open transactions, by producer.
    private var pending: [Int64: [Change]] = [:]

    func contains(_ reference: SchemaReference, in subject: String) -> Bool {
        subjects[subject]?.counts[reference] != nil
    }

    /// Applies batches from `offset` on, and returns the offset after the last complete one.
    mutating func apply(
        _ batches: UnsafeRawBufferPointer, from offset: Int64, contexts: CodecContexts
    ) throws(RecordsError) -> Int64 {
        try CoordinatorLogReader.read(batches, from: offset, contexts: contexts) { entry in
            switch entry {
            case .record(let record, let producer):
                guard let change = Self.change(record) else { return }
                guard let producer else { return apply(change) }
                pending[producer, default: []].append(change)
            case .end(let producer, let isCommit):
                let changes = pending.removeValue(forKey: producer) ?? []
                if isCommit { for change in changes { apply(change) } }
            }
        }
    }

    private mutating func apply(_ change: Change) {
        switch change {
        case .version(let subject, let version, let references):
            subjects[subject, default: Subject()].set(version, to: references)
            if subjects[subject]?.versions.isEmpty == true { subjects[subject] = nil }
        case .deletion(let subject, let last):
            for version in subjects[subject]?.versions.keys.filter({ $0 <= last }) ?? [] {
                apply(.version(subject: subject, version, nil))
            }
        }
    }

    /// Returns nil for a malformed record and for other key types.
    private static func change(_ record: CoordinatorRecord) -> Change? {
        guard let key = JSONTree(record.key[...], depthMax: 4), let subject = key["subject"]?.text
        else { return nil }
        let value = record.value.flatMap { JSONTree($0[...], depthMax: 16) }
        if key["keytype"]?.text == "DELETE_SUBJECT" {
            return value?["version"]?.integer.map { .deletion(subject: subject, through: $0) }
        }
        guard key["keytype"]?.text == "SCHEMA", let version = key["version"]?.integer else {
            return nil
        }
        if record.value == nil { return .version(subject: subject, version, nil) }
        if case .bool(true)? = value?["deleted"] { return .version(subject: subject, version, nil) }
        guard let id = value?["id"]?.integer.flatMap({ Int32(exactly: $0) }) else { return nil }
        var references = [SchemaReference.id(id)]
        if let digits = value?["guid"]?.text?.filter({ $0 != "-" }), digits.utf8.count == 32,
            let high = UInt64(digits.prefix(16), radix: 16),
            let low = UInt64(digits.suffix(16), radix: 16)
        {
            references.append(.guid(Uuid(high: high, low: low)))
        }
        return .version(subject: subject, version, references)
    }
}
