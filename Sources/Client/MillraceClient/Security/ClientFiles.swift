internal import Glibc
internal import MillraceBase
package import MillraceClientCore
internal import MillraceConfig
internal import MillraceNet

/// Reads a client's properties and password files, in any encoding that `PropertiesParser` takes.
package enum ClientFiles {
    private static let bytesMax = 1 << 20

    /// The settings of a properties file. The last of several with the same key applies.
    /// Config providers are applied to the settings that a client reads.
    /// - Parameters:
    ///   - environment: for the environment provider; nil for that of the process.
    ///   - needsServers: false if a flag overrides `bootstrap.servers`.
    ///   - warn: receives each problem that does not stop a client.
    package static func properties(
        at path: String, environment: [String: String]? = nil, needsServers: Bool = true,
        warn: (String) -> Void = { _ in }
    ) throws(ClientError) -> [String: String] {
        let text = try text(at: path, "the properties file")
        let entries: [PropertiesParser.Entry]
        do throws(PropertiesParser.InvalidEscape) {
            entries = try PropertiesParser.entries(in: text)
        } catch {
            throw .settings(
                "\(path):\(error.line): invalid \\u escape: use four hexadecimal digits, or write "
                    + "a literal backslash as \\\\")
        }
        guard
            entries.isEmpty
                || entries.contains(where: { $0.key.contains(".") && !$0.value.isEmpty })
        else {
            throw .settings("\(path) is not a properties file: write each setting as key=value")
        }
        var file = ClientPropertiesFile(path: path, entries: entries)
        let values = try file.resolved(
            in: environment ?? ProcessEnvironment.variables(), needsServers: needsServers)
        file.warnings.forEach(warn)
        return values
    }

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
    static func isRegular(_ path: String) -> Bool {
        var status = stat()
        return stat(path, &status) == 0 && status.st_mode & S_IFMT == S_IFREG
    }

    static func text(at path: String, _ what: String) throws(ClientError) -> String {
        guard let file = fopen(path, "re") else {
            let cause = NetError.text(of: errno)
            // A name without a directory or an extension may be the secret itself.
            let isPath = path.contains("/") || path.contains(".")
            let shown = isPath ? PEMSource.printable(path) : "(name not shown)"
            throw .settings("cannot read \(what) \(shown): \(cause)")
        }
        defer { fclose(file) }
        var bytes = [UInt8](repeating: 0, count: bytesMax + 1)
        let count = fread(&bytes, 1, bytesMax + 1, file)
        guard ferror(file) == 0 else {
            throw .settings("cannot read \(what) \(path): \(NetError.text(of: errno))")
        }
        guard count <= bytesMax else { throw .settings("\(what) \(path) is larger than 1 MiB") }
        let text = PropertiesParser.text(of: Array(bytes[..<count]))
        guard !text.utf8.contains(0) else { throw .settings("\(what) \(path) is not a text file") }
        return text
    }
}
