internal import MillraceNet
internal import Server

extension CertificateAuthority {
    /// Creates a CA for ten years, and writes its files to `directory`.
    static func create(_ name: String, in directory: String) throws(CommandError)
        -> CertificateAuthority
    {
        try withCommandError {
            let authority = try CertificateAuthority(commonName: name, days: 3650)
            try authority.write(to: directory)
            return authority
        }
    }

    /// Issues a certificate, and writes `file`.crt and `file`.key to `folder`.
    func issue(
        _ commonName: String, names: [String] = [], usage: Usage, as file: String, in folder: String
    ) throws(CommandError) {
        try withCommandError {
            try issue(commonName: commonName, names: names, usage: usage, days: 825)
                .write(to: folder, name: file)
        }
    }
}

/// Runs `body`, and reports its error as the failure of a command.
func withCommandError<Value>(_ body: () throws -> Value) throws(CommandError) -> Value {
    do { return try body() } catch { throw CommandError("\(error)") }
}
