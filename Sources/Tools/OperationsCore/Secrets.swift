internal import MillraceConfig

/// Keeps private keys and passwords out of error messages.
package enum Secrets {
    /// Replaces PEM blocks and the passwords of URLs.
    package static func redacted(_ message: String) -> String {
        URLPassword.redacted(withoutPEM(message))
    }

    /// Replaces PEM blocks, which reach a message when a key is passed in place of its path.
    private static func withoutPEM(_ message: String) -> String {
        guard let begin = message.firstRange(of: "-----BEGIN") else { return message }
        let block = message[begin.upperBound...]
        let end = block.firstRange(of: "-----END").flatMap {
            block[$0.upperBound...].firstRange(of: "-----")
        }
        let rest = end.map { withoutPEM(String(block[$0.upperBound...])) } ?? ""
        return message[..<begin.lowerBound] + "[PEM text hidden; expected a file path]" + rest
    }

    /// Whether a word names a secret setting. Other words on its command line may be the value.
    package static func isNamed(in word: String) -> Bool {
        [".password", ".secret", ".jaas.config", ".keystore.key"].contains { word.contains($0) }
    }
}
