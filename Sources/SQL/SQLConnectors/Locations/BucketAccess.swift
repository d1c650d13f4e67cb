internal import MillraceAWS
internal import MillraceBase
package import MillraceConnectors
internal import MillraceStreams
package import SQLPython

/// The endpoint and the login of one bucket.
package struct BucketAccess: Hashable, Sendable {
    /// Only a SQL table has these settings: its three secrets between slashes, and its CA file.
    static let secretNamesKey = "millrace.secrets"
    static let caFileKey = "millrace.ca.file"
    /// Settings that decide who can read the written objects.
    static let refused = [
        "assumed.role.arn", "encryption.algorithm", "server-side-encryption-algorithm",
        "acl.default",
    ]

    /// `s3a://BUCKET` or `gs://BUCKET`.
    let root: String
    private(set) var aws: AWSSettings
    /// What follows the host in the endpoint of a gateway, such as `/storage/v1/s3`.
    private var endpointPath = ""
    /// The text that stands for each secret of `aws`; nil if those are the job's own secrets.
    private var keys: [Secret: String]?

    package init(_ root: String, _ settings: StoreSettings) throws(DataSourceError) {
        let prefix = StoreSettings.bucketPrefix
        func value(_ key: String) -> String? {
            let own = settings.values["\(prefix)bucket.\(root.pathNames[1]).\(key)"]
            return (own ?? settings.values[prefix + key]).flatMap { $0.isEmpty ? nil : $0 }
        }
        if let key = Self.refused.first(where: { value($0) ?? "none" != "none" }) {
            throw DataSourceError(
                .unsupported,
                "Millrace does not support the setting \(prefix)\(key); use an access key, and "
                    + "the bucket's default encryption and policy")
        }

        self.root = root
        aws = AWSSettings(
            region: value("endpoint.region") ?? environmentVariable("AWS_REGION") ?? "us-east-1")
        aws.caFile = value(Self.caFileKey)
        if let endpoint = value("endpoint") {
            let isPlain = value("connection.ssl.enabled")?.lowercased() == "false"
            let scheme = endpoint.contains("://") ? "" : isPlain ? "http://" : "https://"
            let url = scheme + endpoint
            let parts = url.wholeMatch(of: /(\w+:\/\/[^\/]+)((?:\/[\w.~-]+)+)\/*/)
            aws.endpoint = parts.map { String($0.1) } ?? url
            endpointPath = parts.map { String($0.2) } ?? ""
        }

        if let names = value(Self.secretNamesKey)?.pathNames, names.count == 3 {
            aws.accessKeyID = Secret(names[0])
            aws.secretAccessKey = Secret(names[1])
            aws.sessionToken = Secret(names[2])
            return
        }

        let texts =
            value("access.key") != nil
            ? ["access.key", "secret.key", "session.token"].map(value)
            : ["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN"].map(
                environmentVariable)
        let allowsAccount = root.hasPrefix("gs:") && texts[0] == nil
        guard allowsAccount ? AWSSettings.usesServiceAccount : !texts[..<2].contains(nil) else {
            throw DataSourceError(
                .argument,
                "there are no credentials for \(root); set spark.hadoop.fs.s3a.access.key and "
                    + "spark.hadoop.fs.s3a.secret.key, or the variables AWS_ACCESS_KEY_ID and "
                    + "AWS_SECRET_ACCESS_KEY"
                    + (allowsAccount ? AWSSettings.serviceAccountAdvice : ""))
        }

        let secrets = [aws.accessKeyID, aws.secretAccessKey, aws.sessionToken]
        keys = Dictionary(uniqueKeysWithValues: zip(secrets, texts)).compactMapValues { $0 }
    }

    /// Whether the server has Google's headers for conditions and copies.
    var isCloudStorage: Bool { aws.endpoint?.contains(".googleapis.com") ?? root.hasPrefix("gs:") }

    /// A context that reads the current keys each time.
    func context(secrets: @escaping SecretReader) -> ConnectorContext {
        ConnectorContext(
            job: "spark", name: "files",
            secrets: { [keys] secret in
                guard let keys else { return try secrets(secret.name) }
                return try keys[secret]?.replacing(/\$\{secret:([^}]*)\}/) {
                    try secrets(String($0.1)) ?? ""
                }
            })
    }

    /// Opens the objects under a path that starts with a slash.
    /// - Parameter isStopping: Ends the wait for a bucket that is in trouble.
    package func store(
        at path: String, secrets: @escaping SecretReader,
        isStopping: @escaping @Sendable () -> Bool = { false }
    ) throws -> any ManagedFileStore {
        let context = context(secrets: secrets)
        let address = try S3Address(root + path)
        return S3Store(
            address, address.settings(from: aws), transport: try client(context), context: context,
            retries: BucketRetries(isStopping: isStopping))
    }

    func client(_ context: ConnectorContext) throws -> BucketClient {
        let address = try S3Address(root)
        let settings = address.settings(from: aws)
        if let problem = settings.problem { throw DataSourceError(.argument, problem) }
        let client = try AWSClient(settings, service: "s3", address: address, context: context)
        return BucketClient(client, below: endpointPath)
    }
}

/// Sends requests below the path of an endpoint.
final class BucketClient: AWSTransport {
    private let client: AWSClient
    private let path: String

    init(_ client: AWSClient, below path: String) {
        self.client = client
        self.path = path
    }

    func send(_ request: AWSRequest) throws -> AWSResponse {
        var request = request
        request.path = path + request.path
        return try client.send(request)
    }
}
