/// A record of the topic `_schemas`, in Confluent's format.
package struct RegistryRecord: Sendable {
    package let key: [UInt8]
    package let value: [UInt8]?

    /// The key's JSON. Compaction compares bytes, so the order of the members is fixed.
    struct Key: Codable {
        var keytype: String
        var subject: String?
        var version: Int32?
        var magic: Int?
    }

    /// The value of any record other than SCHEMA.
    struct Setting: Codable {
        var subject: String?
        var compatibilityLevel: CompatibilityLevel?
        var normalize: Bool?
        var mode: Mode?
        var version: Int32?
        var id: Int32?
    }

    /// The subject of a NOOP record that keeps IDs from being reused after a permanent deletion.
    static let highestIDSubject = "millrace.highest.id"

    init(_ schema: StoredSchema, isTombstone: Bool = false) {
        key =
            Key(keytype: "SCHEMA", subject: schema.subject, version: schema.version, magic: 1)
            .jsonBytes
        value = isTombstone ? nil : schema.document.jsonBytes
    }

    init(_ type: String, subject: String?, _ setting: Setting?) {
        // A global setting has an explicit null.
        let name = subject.map { String(decoding: $0.jsonBytes, as: UTF8.self) } ?? "null"
        key = Array(#"{"keytype":"\#(type)","subject":\#(name),"magic":0}"#.utf8)
        var setting = setting
        setting?.subject = subject
        value = setting?.jsonBytes
    }
}

/// Which earlier versions a new schema is checked against, and in which direction.
enum CompatibilityLevel: String, Codable, CaseIterable {
    case unchecked = "NONE"
    case backward = "BACKWARD"
    case backwardTransitive = "BACKWARD_TRANSITIVE"
    case forward = "FORWARD"
    case forwardTransitive = "FORWARD_TRANSITIVE"
    case full = "FULL"
    case fullTransitive = "FULL_TRANSITIVE"

    var readsOldData: Bool { ![.unchecked, .forward, .forwardTransitive].contains(self) }
    var servesOldReaders: Bool { ![.unchecked, .backward, .backwardTransitive].contains(self) }
    var isTransitive: Bool { rawValue.hasSuffix("_TRANSITIVE") }
}

/// Which changes a subject accepts.
enum Mode: String, Codable {
    case readWrite = "READWRITE"
    case readOnly = "READONLY"
    case importing = "IMPORT"
}
