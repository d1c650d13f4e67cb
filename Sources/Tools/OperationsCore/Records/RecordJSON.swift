internal import MillraceBase
package import MillraceClient
internal import MillraceClientCore
internal import MillraceRecords

/// Record bytes as text: unchanged if they are valid UTF-8, otherwise in Base64.
struct RecordText {
    let text: String?
    let isBase64: Bool

    init(_ bytes: [UInt8]?) {
        let plain = bytes.flatMap { String(validating: $0, as: UTF8.self) }
        isBase64 = bytes != nil && plain == nil
        text = plain ?? bytes.map { Base64.encode($0) }
    }

    /// The member `name`, followed by `name_encoding` for Base64.
    func members(_ name: String) -> [(String, JSONValue)] {
        [(name, JSONValue(text))] + (isBase64 ? [("\(name)_encoding", "base64")] : [])
    }
}

extension ConsumerRecord {
    /// The record as `millrace consume -o json` prints it.
    package var json: JSONValue { .object(jsonMembers) }

    var jsonMembers: [(String, JSONValue)] {
        var members: [(String, JSONValue)] = [
            ("topic", .text(partition.topic)), ("partition", JSONValue(partition.index)),
            ("offset", JSONValue(offset.rawValue)), ("timestamp", .text(timestamp.rfc3339)),
            ("timestamp_ms", JSONValue(timestamp.rawValue)),
        ]
        members += RecordText(key).members("key")
        members += RecordText(value).members("value")
        members.append(("headers", headersJSON))
        return members
    }

    var headersJSON: JSONValue {
        .list(
            headers.map {
                .object([("key", .text($0.key))] + RecordText($0.value).members("value"))
            })
    }
}
