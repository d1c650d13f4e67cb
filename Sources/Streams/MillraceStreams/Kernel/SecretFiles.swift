internal import Glibc
internal import MillraceBase

/// Reads secrets from a directory that has one file for each.
package struct SecretFiles: Sendable {
    private static let bytesMax = 64 << 10

    /// Nil: the job has no secrets.
    let directory: String?

    package init(directory: String?) { self.directory = directory }

    /// Where the user creates secrets. A worker gives its jobs copies, and names the originals.
    package var place: String? {
        getenv("MILLRACE_SECRETS_ORIGIN").map { "\(String(cString: $0)) on every worker" }
            ?? directory
    }

    /// The file's text without a byte order mark and final line endings; nil if there is no file.
    package func value(of secret: Secret) throws(ConnectorError) -> String? {
        let name = secret.name.utf8
        guard !name.isEmpty, name.first != UInt8(ascii: "."),
            !name.contains(UInt8(ascii: "/")), !name.contains(0)
        else {
            throw ConnectorError(
                "a secret's name must be a file name that does not start with '.'",
                needsAction: true)
        }
        guard let directory, var bytes = try contents(of: "\(directory)/\(secret.name)")?[...]
        else { return nil }
        if bytes.starts(with: [0xEF, 0xBB, 0xBF]) { bytes.removeFirst(3) }
        while bytes.last == UInt8(ascii: "\n") || bytes.last == UInt8(ascii: "\r") {
            bytes.removeLast()
        }
        guard let text = String(validating: bytes, as: UTF8.self), !bytes.contains(0) else {
            throw ConnectorError("\(secret) is not UTF-8 text; save it as such", needsAction: true)
        }
        return text
    }

    private func contents(of path: String) throws(ConnectorError) -> [UInt8]? {
        func failure(_ cause: String) -> ConnectorError {
            ConnectorError("cannot read the secret \(path): \(cause)", needsAction: true)
        }
        guard let bytes = SystemFiles.read(path, limit: Self.bytesMax + 1, waits: false) else {
            if errno == ENOENT { return nil }
            throw failure(errorText(errno))
        }
        guard bytes.count > Self.bytesMax else { return bytes }
        throw failure("it is larger than \(Self.bytesMax) bytes")
    }
}

extension RegistryAccess {
    /// `millrace` puts the values of its flags into the environment.
    package static var ofShell: RegistryAccess {
        func variable(_ name: String) -> String? { getenv(name).map { String(cString: $0) } }
        return RegistryAccess(
            url: variable("MILLRACE_SCHEMA_REGISTRY").flatMap { $0.isEmpty ? nil : $0 },
            caFile: nil, secretsDirectory: variable("MILLRACE_SECRETS_DIR"))
    }

    package init(url: String?, caFile: String?, secretsDirectory: String?) {
        let files = SecretFiles(directory: secretsDirectory)
        self.init(url: url, caFile: caFile) { try files.value(of: $0) }
    }
}
