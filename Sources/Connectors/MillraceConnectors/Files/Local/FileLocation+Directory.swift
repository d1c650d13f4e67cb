internal import Glibc
internal import MillraceStreams

extension FileLocation: ExpressibleByStringInterpolation {
    /// A directory on the host that runs the connector. A relative path starts at the job's working
    /// directory.
    public static func directory(_ path: String) -> FileLocation {
        // A rejected URL may contain a password, so only its scheme is shown.
        let shown = urlScheme(of: path).map { "\($0)://..." } ?? path
        return FileLocation(shown, problem: problem(withDirectory: path)) { _ in
            if let problem = problem(withDirectory: path) {
                throw ConnectorError(problem, needsAction: true)
            }
            return LocalFileStore(root: path)
        }
    }

    /// For a source: a single file, or else a directory.
    package static func fileOrDirectory(_ path: String) -> FileLocation {
        let location = directory(path)
        return FileLocation(location.description, problem: location.problem) { context in
            var status = stat()
            guard location.problem == nil, stat(path, &status) == 0,
                status.st_mode & S_IFMT == S_IFREG
            else { return try location.open(context) }
            let start = path.lastIndex(of: "/").map(path.index(after:)) ?? path.startIndex
            let store = LocalFileStore(
                root: start == path.startIndex ? "." : String(path[..<start]))
            store.onlyName = String(path[start...])
            return store
        }
    }

    /// A directory, as with `directory(_:)`.
    public init(stringLiteral path: String) { self = .directory(path) }

    private static func problem(withDirectory path: String) -> String? {
        if path.isEmpty {
            return "the directory path is empty; use \".\" for the working directory"
        }
        if path.utf8.contains(0) { return "the directory path contains a NUL byte; remove it" }
        switch urlScheme(of: path) {
        case nil: return nil
        case "s3", "s3a", "s3n", "gs":
            return "an S3 URL is not a directory; import MillraceAWS and use FileLocation.s3"
        case "file": return "a file:// URL is not a directory path; remove the prefix file://"
        case let scheme?:
            return "\(scheme):// URLs are not supported; mount the file system and use its path"
        }
    }

    private static func urlScheme(of path: String) -> String? {
        let scheme = path.prefix { $0.isASCII && ($0.isLetter || $0.isNumber || "+-".contains($0)) }
        let isURL = !scheme.isEmpty && path[scheme.endIndex...].hasPrefix("://")
        return isURL ? scheme.lowercased() : nil
    }
}
