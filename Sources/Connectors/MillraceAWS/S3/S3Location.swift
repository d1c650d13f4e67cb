public import MillraceConnectors
internal import MillraceStreams

extension FileLocation {
    /// The objects under `s3://BUCKET/PREFIX`. The prefix is a directory: `logs` and `logs/` both
    /// contain `logs/a`, but not `logs2/a`. A source can also name one object.
    ///
    /// `gs://BUCKET/PREFIX` is in Google Cloud Storage, and the credentials are an HMAC key.
    /// Without one, it uses the VM's service account if the worker has
    /// `millrace.gcp.service.account=true`, or the process has `MILLRACE_GCP_SERVICE_ACCOUNT=true`.
    public static func s3(_ url: String, _ aws: AWSSettings = AWSSettings()) -> FileLocation {
        do throws(AWSError) {
            let address = try S3Address(url)
            let aws = address.settings(from: aws)
            return FileLocation(address.description, problem: aws.problem) { context in
                let client = try AWSClient(aws, service: "s3", address: address, context: context)
                let retries =
                    context.runner.isContinuous ? BucketRetries(timeout: .zero) : BucketRetries()
                return S3Store(address, aws, transport: client, context: context, retries: retries)
            }
        } catch {
            return FileLocation("s3://", problem: error.description) { _ in
                throw ConnectorError(error)
            }
        }
    }

    /// An S3 prefix if `text` is a URL, otherwise a directory.
    public static func directoryOrS3(
        _ text: String, _ aws: AWSSettings = AWSSettings()
    ) -> FileLocation {
        // A mistyped URL such as s3:/bucket must not become a local directory.
        let scheme = text.prefix { $0.isLetter || $0.isNumber }
        let rest = text.dropFirst(scheme.count)
        let isURL = rest.hasPrefix(["s3", "gs"].contains(scheme.lowercased()) ? ":" : "://")
        return isURL ? s3(text, aws) : directory(text)
    }
}
