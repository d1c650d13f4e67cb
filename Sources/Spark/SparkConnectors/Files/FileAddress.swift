internal import Glibc
internal import MillraceBase
internal import MillraceConnectors
internal import MillraceStreams
internal import SQLConnectors
internal import SparkRuntime
internal import SparkWire

/// An absolute path on this host, in a bucket or in HDFS.
struct FileAddress: Codable, Hashable, Sendable, CustomStringConvertible {
    /// `s3a://BUCKET`, `gs://BUCKET` or `hdfs://HOST:PORT`; nil for this host.
    private(set) var bucket: String?
    var names: [String] = []

    /// Parses a path, which may be relative to the working directory, or a URL.
    /// - Parameter defaultRoot: If it is in HDFS, it completes `hdfs:///PATH`.
    init(_ text: String, defaultRoot: String? = nil) throws(SparkError) {
        let path: Substring
        do { (bucket, path) = try StoreSettings.split(text) } catch { throw SparkError(error) }
        if bucket == StoreSettings.defaultHDFS, defaultRoot?.hasPrefix("hdfs:") == true {
            bucket = defaultRoot
        }

        guard bucket != nil || !path.isEmpty, !text.utf8.contains(0) else {
            throw SparkError(
                .illegalArgument, "a path must not be empty or contain a NUL character")
        }
        let start = bucket != nil || path.hasPrefix("/") ? "" : Self.workingDirectory
        for name in (start + "/" + path).pathNames where name != "." {
            if name == ".." { _ = names.popLast() } else { names.append(name) }
        }
    }

    /// Parses a URL in one of Spark's logs.
    init(encodedURL url: String) throws(SparkError) {
        try self.init(PercentEncoding.decodedText(url.utf8))
    }

    static var workingDirectory: String { SystemFiles.resolved(".") ?? "/" }

    var path: String { "/" + names.joined(separator: "/") }
    var description: String { (bucket ?? "file:") + path }

    /// The URL for one of Spark's logs. It needs no escapes in JSON.
    var encodedURL: String { (bucket ?? "file://") + PercentEncoding.uri.encoded(path) }

    /// The file type on this host, such as `S_IFDIR`; nil if there is no such file.
    var localType: mode_t? {
        var status = stat()
        return bucket == nil && stat(path, &status) == 0 ? status.st_mode & S_IFMT : nil
    }

    func replacing(names: some Sequence<String>) -> FileAddress {
        var other = self
        other.names = Array(names)
        return other
    }

    /// The directory above the first name with a glob; the address itself if it has none.
    var withoutGlob: FileAddress {
        replacing(names: names.prefix { !$0.contains(where: "*?[{".contains) })
    }

    /// Applies `OutputPlace` before any rows are computed.
    func checkOutput(isStream: Bool) throws(SparkError) {
        guard bucket == nil else { return }
        do { try OutputPlace.check(path, isStream: isStream) } catch {
            throw SparkError(.illegalArgument, error.description)
        }
    }

    func contains(_ other: FileAddress) -> Bool {
        bucket == other.bucket && other.names.starts(with: names)
    }
}
