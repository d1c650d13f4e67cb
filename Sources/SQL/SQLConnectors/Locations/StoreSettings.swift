internal import MillraceAWS
package import SQLPython

/// The settings for buckets and HDFS. Files, Delta Lake and Iceberg all take theirs from here.
package struct StoreSettings: Codable, Hashable, Sendable {
    package static let bucketPrefix = "fs.s3a."
    /// The root of `hdfs:///PATH`.
    package static let defaultHDFS = "hdfs://"

    private static let prefixes = [bucketPrefix, "fs.default", "dfs.", "hadoop.security."]
    /// Hadoop's name for each setting of an Iceberg catalog. A later one overrides an earlier one.
    private static let catalogNames: KeyValuePairs = [
        "s3.endpoint": "endpoint", "client.region": "endpoint.region",
        "s3.region": "endpoint.region", "s3.access-key-id": "access.key",
        "s3.secret-access-key": "secret.key", "s3.session-token": "session.token",
        "client.assume-role.arn": "assumed.role.arn", "s3.sse.type": "encryption.algorithm",
        "s3.acl": "acl.default",
    ]

    /// By Hadoop's names. Secrets are references.
    private(set) var values: [String: String] = [:]

    /// - Parameters:
    ///   - catalog: Those of an Iceberg catalog, without their prefix. They override the session's.
    ///   - options: Override all others.
    ///   - offered: Those that a REST catalog has returned. All others override them.
    package init(
        session: [String: String] = [:], catalog: [String: String] = [:],
        options: [String: String] = [:], offered: [String: String] = [:]
    ) {
        add(session, after: "spark.hadoop.")
        add(session, after: "")
        add(catalog, after: "hadoop.")
        for (key, name) in Self.catalogNames {
            if let value = catalog[key] { values[Self.bucketPrefix + name] = value }
        }
        add(options, after: "")
        guard !offered.isEmpty else { return }

        // A server must not be able to name this host's secrets.
        var defaults = StoreSettings(catalog: offered).values.filter {
            !$0.value.contains("${secret:") && !$0.key.contains(BucketAccess.secretNamesKey)
        }
        if values[Self.bucketPrefix + "access.key"] != nil {
            defaults[Self.bucketPrefix + "session.token"] = nil
        }
        values.merge(defaults) { own, _ in own }
    }

    /// Whether `BucketAccess` refuses these settings for some bucket.
    package var hasUnsupportedSetting: Bool {
        values.contains { key, value in
            !value.isEmpty && value != "none" && BucketAccess.refused.contains(where: key.hasSuffix)
        }
    }

    private mutating func add(_ settings: [String: String], after start: String) {
        for (key, value) in settings where key.hasPrefix(start) {
            let name = String(key.dropFirst(start.count))
            if Self.prefixes.contains(where: name.hasPrefix) { values[name] = value }
        }
    }

    /// Splits a path or a URL.
    /// - Returns: as the root `s3a://BUCKET`, `gs://BUCKET`, `hdfs://[HOST[:PORT]]`, or nil for
    ///   this host.
    package static func split(
        _ text: String
    ) throws(DataSourceError) -> (root: String?, path: Substring) {
        let word = text.prefix { $0.isASCII && ($0.isLetter || $0.isNumber || "+-".contains($0)) }
        var path = text.dropFirst(word.count + 1)
        let hasScheme = !word.isEmpty && text.dropFirst(word.count).hasPrefix(":")

        switch hasScheme ? word.lowercased() : "" {
        case "s3", "s3a", "s3n", "gs":
            let scheme = word.lowercased() == "gs" ? "gs" : "s3a"
            do {
                let bucket = try S3Address("\(scheme):\(path)").bucket
                return ("\(scheme)://\(bucket)", path.dropFirst(2).drop { $0 != "/" })
            } catch { throw DataSourceError(.argument, error.description) }
        case "hdfs" where path.hasPrefix("//"):
            let host = path.dropFirst(2).prefix { $0 != "/" }
            guard host.allSatisfy({ $0.isLetter || $0.isNumber || "-._:".contains($0) }) else {
                throw DataSourceError(
                    .argument,
                    "an HDFS URL must have the form hdfs://HOST:PORT/PATH; to choose the user, "
                        + "set the variable HADOOP_USER_NAME")
            }
            return (defaultHDFS + host, path.dropFirst(2 + host.count))
        case "hdfs" where path.hasPrefix("/"): return (defaultHDFS, path)
        case "file":
            if path.hasPrefix("//localhost/") { path = path.dropFirst(11) }
            guard !path.hasPrefix("//") || path.hasPrefix("///") else {
                throw DataSourceError(
                    .argument, "'\(text)' names a host; write file:///PATH with three slashes")
            }
            return (nil, path)
        case let scheme where !scheme.isEmpty && path.hasPrefix("/"):
            throw DataSourceError(
                .unsupported,
                "Millrace does not support \(scheme): URLs; use s3a://, gs:// or hdfs://, or mount "
                    + "the file system and use its path")
        default: return (nil, text[...])
        }
    }
}
