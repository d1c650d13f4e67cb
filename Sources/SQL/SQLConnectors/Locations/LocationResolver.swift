internal import MillraceAWS
internal import MillraceConnectors
internal import MillraceStreams
package import SQLPython

/// Serves the requests that _millrace/stores/locations.py describes.
package struct LocationResolver: LocationService {
    package var secrets: SecretReader

    package init(secrets: @escaping SecretReader = { _ in nil }) { self.secrets = secrets }

    package func respond(
        to entries: [String: String], content: ArraySlice<UInt8>
    ) throws -> [String: String] {
        func group(_ kind: String) -> [String: String] {
            let own = entries.filter { $0.key.hasPrefix(kind + " ") }
            return Dictionary(own.map { (String($0.key.dropFirst(kind.count + 1)), $0.value) }) {
                $1
            }
        }
        let settings = StoreSettings(
            session: group("session"), catalog: group("catalog"), options: group("options"),
            offered: group("offered"))

        let url = entries["url"] ?? ""
        guard let root = try StoreSettings.split(url).root else {
            return ["refusal": HDFSAccess.refusal(of: url, settings) ?? ""]
        }
        if root.hasPrefix("hdfs:") {
            let hdfs = try HDFSAccess(root, settings)
            return hdfs.configuration.merging(["root": hdfs.root]) { $1 }
        }

        let bucket = try BucketAccess(root, settings)
        guard let key = entries["create"] else { return try describe(bucket) }

        let store = try bucket.store(at: "/", secrets: secrets)
        return ["created": "\(try store.writeIfAbsent(key, contents: Array(content)))"]
    }

    private func describe(_ bucket: BucketAccess) throws -> [String: String] {
        let (endpoint, key) = try BucketRelay.open(bucket, secrets: secrets)
        return [
            "root": bucket.root, "region": bucket.aws.region, "endpoint": endpoint, "key": key,
            "secret": key,
        ]
    }
}
