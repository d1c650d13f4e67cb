/// Finds passwords in URLs, so that they are neither stored in a topic nor printed.
package enum URLPassword {
    private static let queryKeys = ["password=", "sslpassword=", "passwd=", "pwd="]

    /// Whether the text contains a URL with a password.
    package static func occurs(in text: String) -> Bool { start(in: Array(text.utf8)) != nil }

    /// Replaces everything from the first password of a URL to the end of the text, because an
    /// unescaped password has no certain end.
    package static func redacted(_ text: String) -> String {
        let bytes = Array(text.utf8)
        guard let start = start(in: bytes) else { return text }
        return String(decoding: bytes[..<start], as: UTF8.self) + "[password hidden]"
    }

    /// The index at which the first password starts.
    private static func start(in text: [UInt8]) -> Int? {
        let urls = text.indices.filter { text[$0...].starts(with: "://".utf8) }
        let inQuery = urls.first.flatMap { queryPassword(in: text[$0...]) }
        let inUser = urls.lazy.compactMap { userPassword(in: text[($0 + 3)...]) }.first
        return [inQuery, inUser].compactMap { $0 }.min()
    }

    /// Finds the password of `USER:PASSWORD@HOST`. People leave `/`, `#` and `@` in it unescaped.
    private static func userPassword(in url: ArraySlice<UInt8>) -> Int? {
        let colon = url.prefix { !":/?#[ \"".utf8.contains($0) }.endIndex
        guard colon < url.endIndex, url[colon] == UInt8(ascii: ":") else { return nil }
        let rest = url[(colon + 1)...]
        let digits = rest.prefix { (0x30...0x39).contains($0) }
        let next = rest.dropFirst(digits.count).first ?? UInt8(ascii: "/")
        let isPort = (1...5).contains(digits.count) && "/?#,; \"'".utf8.contains(next)
        return !isPort && rest.dropFirst().contains(UInt8(ascii: "@")) ? rest.startIndex : nil
    }

    /// Finds a password in a query.
    private static func queryPassword(in url: ArraySlice<UInt8>) -> Int? {
        for index in url.indices where "?&;".utf8.contains(url[index]) {
            let rest = url[(index + 1)...]
            for key in queryKeys where rest.starts(with: key.utf8, by: { $0 | 0x20 == $1 }) {
                let value = rest.dropFirst(key.utf8.count)
                if let first = value.first, first != UInt8(ascii: "&") { return value.startIndex }
            }
        }
        return nil
    }
}
