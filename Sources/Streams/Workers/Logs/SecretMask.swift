internal import Glibc

/// Replaces the values of a job's secrets in its output.
struct SecretMask {
    /// A shorter value would match by chance.
    private static let bytesMin = 4
    /// The oldest values go first, because tokens and secrets are replaced again and again.
    private static let countMax = 2000

    /// In the order of their arrival.
    private var values: [String] = []

    /// Output is masked by lines, so each line of a secret is one value.
    mutating func add(_ secret: [UInt8]) {
        let text = String(decoding: secret, as: UTF8.self)
        for line in text.split(whereSeparator: { $0.isNewline || $0 == "\u{FEFF}" || $0 == "\0" }) {
            var value = line.drop(while: \.isWhitespace)
            while value.last?.isWhitespace == true { value.removeLast() }
            guard value.utf8.count >= Self.bytesMin else { continue }
            values.removeAll { $0 == value }
            values.append(String(value))
        }
        values.removeFirst(max(values.count - Self.countMax, 0))
    }

    func apply(to line: [UInt8]) -> [UInt8] {
        guard !values.isEmpty else { return line }
        // `strstr` is much faster than a search in Swift, but ends at a NUL.
        let text = String(decoding: line, as: UTF8.self)
        let found = strlen(text) < line.count ? values : values.filter { strstr(text, $0) != nil }
        // A value can contain another one.
        return found.sorted { $0.utf8.count > $1.utf8.count }.reduce(line) {
            $0.replacing(Array($1.utf8), with: Array("[hidden]".utf8))
        }
    }
}
