internal import Glibc
internal import MillraceBase
internal import MillraceStreams

/// Prepares a query's texts for the status topic: it hides credentials, and limits their size.
/// A program computes its literals when it runs, so a plan can hold what its source code does not.
struct PublicText {
    private static let hidden = "[hidden]"
    private static let bytesMax = (plan: 16 << 10, line: 2000, quoted: 200, name: 500)
    /// A shorter secret would match by chance.
    private static let secretBytesMin = 4
    private static let sensitiveWords = [
        "password", "passwd", "pwd", "secret", "token", "credential", "authorization", "signature",
        "apikey", "api_key", "accesskey", "access_key", "private_key", "private key", "encrypt",
        "decrypt", "hmac",
    ]

    private let secrets: [String]

    init(secrets: [String]) {
        self.secrets = secrets.map(\.trimmed).filter { $0.utf8.count >= Self.secretBytesMin }
    }

    /// The secrets that the worker has given this job.
    static func jobSecrets() -> [String] {
        guard let path = environmentVariable("MILLRACE_SECRETS_DIR") else { return [] }

        // A directory or a binary file is not text that a plan shows.
        return (SystemFiles.names(in: path) ?? []).compactMap {
            try? SecretFiles(directory: path).value(of: Secret($0))
        }
    }

    /// The description of a source or a sink.
    func name(_ description: String) -> String {
        var text = Self.shortened(withoutLogins(description), to: Self.bytesMax.name)
        for mark in text.indices where text[mark] == "=" && Self.isSensitive(text[..<mark]) {
            text = text[...mark] + Self.hidden
            break
        }
        return text
    }

    /// The text of `EXPLAIN`.
    func plan(_ explanation: String) -> String {
        let lines = Self.lines(of: explanation)
        var shown = [String]()
        var bytes = 0
        for parts in lines where bytes < Self.bytesMax.plan {
            let text = line(parts)
            shown.append(text)
            bytes += text.utf8.count + 1
        }
        let rest = lines.count - shown.count
        if rest > 0 { shown.append("… and \(rest) more \(rest == 1 ? "line" : "lines")") }
        return shown.joined(separator: "\n")
    }

    /// Splits a plan into lines, and those into literals, quoted names and the text between them.
    private static func lines(of plan: String) -> [[String]] {
        let bytes = Array(plan.utf8)
        var lines = [[String]()]
        var start = 0
        while start < bytes.count {
            let first = bytes[start]
            var end = start + 1
            if "'`".utf8.contains(first) {
                // A quote inside the text is doubled.
                while let quote = bytes[end...].firstIndex(of: first) {
                    end = quote + 1
                    guard end < bytes.count, bytes[end] == first else { break }
                    end += 1
                }
            } else if first != UInt8(ascii: "\n") {
                end = bytes[end...].firstIndex(where: "'`\n".utf8.contains) ?? bytes.count
            }
            if first == UInt8(ascii: "\n") {
                lines.append([])
            } else {
                lines[lines.count - 1].append(String(decoding: bytes[start..<end], as: UTF8.self))
            }
            start = end
        }
        return lines
    }

    private func line(_ parts: [String]) -> String {
        let hidesLiterals = parts.contains { Self.isSensitive($0[...]) }
        var text = ""
        for part in parts where text.utf8.count <= Self.bytesMax.line {
            guard let first = part.utf8.first, "'`".utf8.contains(first) else {
                text += withoutLogins(part)
                continue
            }
            let quote = String(Unicode.Scalar(first))
            let inner = String(decoding: part.utf8.dropFirst().dropLast(), as: UTF8.self)
            // Spark names a column after its expression, with the literals.
            let isExpression = quote == "`" && inner.contains("(")
            let isBinary = quote == "'" && text.hasSuffix("x")
            let isHidden =
                quote == "'"
                ? hidesLiterals || isBinary : isExpression && Self.isSensitive(inner[...])
            let content =
                isHidden ? Self.hidden : withoutLogins(inner.replacing(quote + quote, with: quote))
            let short = Self.shortened(content, to: Self.bytesMax.quoted).escapedForDisplay()
            text += quote + short.replacing(quote, with: quote + quote) + quote
        }
        return Self.shortened(text, to: Self.bytesMax.line)
    }

    /// Hides the job's secrets, and the user and the password of a URL.
    private func withoutLogins(_ original: String) -> String {
        let text = secrets.reduce(original) { $0.replacing($1, with: Self.hidden) }
        guard let scheme = text.firstRange(of: "://"),
            let end = text[scheme.upperBound...].lastIndex(of: "@")
        else { return text }
        return text[..<scheme.upperBound] + Self.hidden + text[end...]
    }

    private static func isSensitive(_ text: Substring) -> Bool {
        text.lowercased().withCString { text in sensitiveWords.contains { strstr(text, $0) != nil }
        }
    }

    static func shortened(_ text: String, to bytes: Int = bytesMax.name) -> String {
        guard text.utf8.count > bytes else { return text }
        var kept = Array(text.utf8.prefix(bytes + 1))
        // The cut must not divide a character's bytes.
        while let last = kept.popLast(), last & 0xC0 == 0x80 {}
        return String(decoding: kept, as: UTF8.self) + "…"
    }
}
