internal import Glibc
internal import MillraceBase
package import MillraceClientCore
internal import MillraceNet

/// Reads a client's text files.
package enum ClientFiles {
    private static let bytesMax = 1 << 20

    /// The only line of a password or token file, without byte order mark and line ending.
    /// - Parameter what: names the file in errors.
    package static func password(
        at path: String, _ what: String = "the password file"
    ) throws(ClientError) -> String {
        var scalars = try text(at: path, what).unicodeScalars[...]
        if scalars.first == "\u{FEFF}" { scalars.removeFirst() }
        let lines = scalars.split { $0 == "\n" || $0 == "\r" }
            .filter { line in !line.allSatisfy { $0 == " " || $0 == "\t" } }
        guard let line = lines.first else { throw .settings("\(what) \(path) is empty") }
        guard lines.count == 1 else {
            throw .settings("\(what) \(path) has \(lines.count) lines: keep only the secret in it")
        }
        return String(line)
    }

    /// Whether the path can be read more than once, unlike a pipe.
    package static func isRegular(_ path: String) -> Bool {
        var status = stat()
        return stat(path, &status) == 0 && status.st_mode & S_IFMT == S_IFREG
    }

    package static func text(at path: String, _ what: String) throws(ClientError) -> String {
        guard let bytes = SystemFiles.read(path, limit: bytesMax + 1) else {
            let cause = errorText(errno)
            // A name without a directory or an extension may be the secret itself.
            let isPath = path.contains("/") || path.contains(".")
            let shown = isPath ? PEMSource.printable(path) : "(name not shown)"
            throw .settings("cannot read \(what) \(shown): \(cause)")
        }
        guard bytes.count <= bytesMax else {
            throw .settings("\(what) \(path) is larger than 1 MiB")
        }
        do { return try String(textFile: bytes) } catch {
            throw .settings("\(what) \(path) \(error)")
        }
    }
}
