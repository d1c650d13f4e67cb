internal import Glibc
internal import MillraceBase
package import SQLPython

/// The NameNode or the nameservice of an HDFS URL, and the settings of its client.
package struct HDFSAccess: Sendable {
    private static let defaultPort = 8020

    /// The settings of Hadoop's configuration files. The client also reads those itself.
    private static let site: [String: String] = {
        let home = getenv("HADOOP_HOME").map { String(cString: $0) + "/etc/hadoop" }
        guard let directory = getenv("HADOOP_CONF_DIR").map({ String(cString: $0) }) ?? home
        else { return [:] }

        let files = ["core-site.xml", "hdfs-site.xml"]
        return Dictionary(files.flatMap { properties(in: "\(directory)/\($0)") }) { $1 }
    }()

    /// `hdfs://HOST[:PORT]`.
    package let root: String
    package private(set) var configuration: [String: String]

    /// - Parameter given: `StoreSettings.defaultHDFS` stands for `fs.defaultFS`.
    package init(_ given: String, _ settings: StoreSettings) throws(DataSourceError) {
        guard let root = given == StoreSettings.defaultHDFS ? Self.defaultRoot(settings) : given
        else {
            throw DataSourceError(
                .argument,
                "the URL hdfs:///PATH names no NameNode; write hdfs://HOST:PORT/PATH, or set "
                    + "spark.hadoop.fs.defaultFS to hdfs://HOST:PORT")
        }
        self.root = root
        configuration = settings.values.filter { !$0.key.hasPrefix("fs.") }

        let host = root.dropFirst(StoreSettings.defaultHDFS.count)
        let nodes = "dfs.ha.namenodes.\(host)"
        guard configuration[nodes] ?? Self.site[nodes] == nil else { return }

        // The default waits for a failover, and so takes minutes to report a wrong address.
        let attempts = "dfs.client.failover.max.attempts"
        configuration[attempts] = configuration[attempts] ?? Self.site[attempts] ?? "4"

        // The client takes every name without a port for a nameservice.
        guard !host.contains(":") else { return }
        configuration[nodes] = "only"
        configuration["dfs.namenode.rpc-address.\(host).only"] = "\(host):\(Self.defaultPort)"
    }

    /// The root of `fs.defaultFS`, if that is in HDFS.
    private static func defaultRoot(_ settings: StoreSettings) -> String? {
        let urls = [settings.values, site].compactMap {
            $0["fs.defaultFS"] ?? $0["fs.default.name"]
        }
        guard let url = urls.first, let root = try? StoreSettings.split(url).root else {
            return nil
        }
        return root.hasPrefix("hdfs:") && root != StoreSettings.defaultHDFS ? root : nil
    }

    /// The error for a path that Spark would look for in HDFS.
    package static func refusal(of path: String, _ settings: StoreSettings) -> String? {
        guard let root = defaultRoot(settings), !path.contains(":/"), !path.hasPrefix("file:")
        else { return nil }
        return "the path '\(path)' has no scheme, and fs.defaultFS is \(root); write "
            + "hdfs:///PATH for HDFS, or file:///PATH for this host"
    }

    private static func properties(in path: String) -> [(String, String)] {
        let text = (SystemFiles.text(of: path) ?? "").replacing(/(?s)<!--.*?-->/, with: "")
        return text.split(separator: "</property>").compactMap { property in
            guard let name = property.firstMatch(of: /<name>\s*([^<\s]+)/),
                let value = property.firstMatch(of: /<value>\s*([^<\s]+)/)
            else { return nil }
            return (String(name.1), String(value.1))
        }
    }
}
