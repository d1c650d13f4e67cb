/// A reference to a config provider in a setting's value: `${provider:[path:]key}`.
package struct Placeholder: Sendable, Equatable, CustomStringConvertible {
    package let provider: String
    /// Empty if the placeholder has no path.
    package let path: String
    package let key: String
    let range: Range<String.Index>

    package var description: String {
        "${\(provider):\(path.isEmpty ? "" : path + ":")\(key)}"
    }

    /// The placeholders of a value, in order. As in Kafka, they do not nest, and `${NAME}` without
    /// a colon is plain text.
    package static func all(in text: String) -> [Placeholder] {
        let bytes = text.utf8
        var found: [Placeholder] = []
        var rest = bytes[...]
        while let start = rest.firstIndex(of: UInt8(ascii: "$")) {
            rest = bytes[start...].dropFirst()
            guard rest.first == UInt8(ascii: "{") else { continue }
            guard let end = rest.firstIndex(of: UInt8(ascii: "}")) else { break }
            let parts = rest[..<end].dropFirst()
                .split(separator: UInt8(ascii: ":"), maxSplits: 2, omittingEmptySubsequences: false)
                .map { String(decoding: $0, as: UTF8.self) }
            rest = bytes[end...].dropFirst()
            guard parts.count > 1 else { continue }
            found.append(
                Placeholder(
                    provider: parts[0], path: parts.count == 3 ? parts[1] : "",
                    key: parts[parts.count - 1], range: start..<rest.startIndex))
        }
        return found
    }
}
