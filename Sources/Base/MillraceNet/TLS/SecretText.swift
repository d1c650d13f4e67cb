internal import Glibc

/// Keeps key material out of messages when it was given in place of a path or a name.
enum SecretText {
    static let placeholder = "[hidden: looks like key material]"

    /// `text`, or a placeholder if it may contain part of a key.
    static func redacted(_ text: String) -> String { mayBeKey(text) ? placeholder : text }

    /// Whether `text` has PEM markers, several lines or a run of base64.
    static func mayBeKey(_ text: String) -> Bool {
        if text.contains("-----") || text.contains("PRIVATE KEY") { return true }
        if text.utf8.contains(UInt8(ascii: "\n")) { return true }
        return text.utf8.split(whereSeparator: { !isBase64($0) }).contains { isRandom(Array($0)) }
    }

    /// Paths use the base64 alphabet too, but only encoded bytes mix both cases this evenly.
    private static func isRandom(_ run: [UInt8]) -> Bool {
        let window = 40
        guard run.count >= window else { return false }
        return (0...run.count - window).contains { start in
            let part = run[start..<start + window]
            return part.count(where: isUppercase) >= 10 && part.count(where: isLowercase) >= 5
        }
    }

    private static func isUppercase(_ byte: UInt8) -> Bool { (0x41...0x5A).contains(byte) }

    private static func isLowercase(_ byte: UInt8) -> Bool { (0x61...0x7A).contains(byte) }

    private static func isBase64(_ byte: UInt8) -> Bool {
        isUppercase(byte) || isLowercase(byte) || "0123456789+/=".utf8.contains(byte)
    }
}

extension PEMSource: CustomStringConvertible {
    /// The path, or a placeholder. Never the PEM text.
    package var description: String { PEM.describe(self) }

    /// `path` for use in a message: a placeholder if no such file exists and it may be a key.
    package static func printable(_ path: String) -> String {
        access(path, F_OK) == 0 ? path : SecretText.redacted(path)
    }
}

extension TLSSettings: CustomStringConvertible {
    /// Replaces the default description, which would include the password.
    package var description: String {
        "TLS(certificate: \(certificateChain?.description ?? "none"), "
            + "trust store: \(trusted?.description ?? "default"), client auth: \(clientAuth))"
    }

    /// Rejects a path that is really a password, before an error can quote it.
    func checkPathsAreNotThePassword() throws(NetError) {
        let passwords = [
            ("ssl.key.password", keyPassword), ("ssl.keystore.password", keyStorePassword),
            ("ssl.truststore.password", trustStorePassword),
        ]
        for case (let name, let password?) in passwords
        where access(password, F_OK) != 0
            && [certificateChain, key, trusted].contains(.file(password))
        {
            throw .tls(
                "a certificate, key or trust store path has the same value as \(name), and "
                    + "no such file exists: set it to the path of a file")
        }
    }
}
