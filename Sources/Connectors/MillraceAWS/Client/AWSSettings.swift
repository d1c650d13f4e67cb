public import MillraceStreams

/// The region, endpoint and credentials of an S3 or Kinesis connector.
///
/// Credentials come only from secrets. The environment, `~/.aws` and instance metadata are not
/// read.
public struct AWSSettings: Hashable, Sendable {
    /// The region, such as `eu-west-1`.
    public var region: String
    /// `http[s]://HOST[:PORT]` of a compatible service or a VPC endpoint. Nil or empty selects the
    /// public endpoint of the region.
    public var endpoint: String?
    /// A PEM file with the CAs to trust instead of the system's.
    public var caFile: String?
    /// The secret with the access key ID.
    public var accessKeyID: Secret
    /// The secret with the secret access key.
    public var secretAccessKey: Secret
    /// The secret with the session token of temporary credentials. It may be absent.
    public var sessionToken: Secret

    /// Creates the settings.
    public init(
        region: String = "us-east-1", endpoint: String? = nil, caFile: String? = nil,
        accessKeyID: Secret = Secret("aws-access-key-id"),
        secretAccessKey: Secret = Secret("aws-secret-access-key"),
        sessionToken: Secret = Secret("aws-session-token")
    ) {
        (self.region, self.caFile) = (region, caFile)
        self.endpoint = endpoint?.isEmpty == true ? nil : endpoint
        (self.accessKeyID, self.secretAccessKey) = (accessKeyID, secretAccessKey)
        self.sessionToken = sessionToken
    }

    /// Why the settings are invalid.
    package var problem: String? {
        do { _ = try address(of: "s3") } catch { return error.description }
        return nil
    }

    var hasEndpoint: Bool { endpoint?.isEmpty == false }

    /// The address of a service.
    /// - Parameter service: the start of the public host name, such as `kinesis` or `bucket.s3`.
    package func address(of service: String) throws(ConnectorError) -> AWSEndpoint {
        guard (1...63).contains(region.utf8.count),
            region.utf8.allSatisfy({ $0.isAlphanumeric || "-_".utf8.contains($0) })
        else {
            throw ConnectorError(
                "the AWS region is not valid; use a name such as us-east-1", needsAction: true)
        }
        if let endpoint, hasEndpoint { return try AWSEndpoint(endpoint) }
        let domain = region.hasPrefix("cn-") ? "amazonaws.com.cn" : "amazonaws.com"
        return try AWSEndpoint("https://\(service).\(region).\(domain)")
    }
}

/// The scheme, host and port of a service.
package struct AWSEndpoint: CustomStringConvertible {
    let isSecure: Bool
    /// A name, an IPv4 address, or an IPv6 address in brackets.
    let host: String
    /// The value of the Host header.
    let authority: String

    package var description: String { "\(isSecure ? "https" : "http")://\(authority)" }

    package var isLoopback: Bool {
        let parts = host.split(separator: ".", omittingEmptySubsequences: false).map { UInt8($0) }
        return host == "localhost" || host.hasSuffix(".localhost") || host == "[::1]"
            || (parts.count == 4 && parts[0] == 127 && !parts.contains(nil))
    }

    /// Errors do not repeat the URL, which can contain a password.
    init(_ url: String) throws(ConnectorError) {
        func invalid(_ cause: String) -> ConnectorError {
            ConnectorError("the AWS endpoint \(cause)", needsAction: true)
        }
        guard !url.utf8.contains(UInt8(ascii: "@")) else {
            throw invalid("must not contain a user name or password; pass credentials as secrets")
        }
        let text = url.lowercased()
        isSecure = text.hasPrefix("https://")
        guard isSecure || text.hasPrefix("http://") else {
            throw invalid("must start with https:// or http://")
        }
        var rest = text.dropFirst(isSecure ? 8 : 7)
        if rest.hasSuffix("/") { rest.removeLast() }
        let isIPv6 = rest.hasPrefix("[")
        let name = rest.dropFirst(isIPv6 ? 1 : 0).prefix { $0 != (isIPv6 ? "]" : ":") }
        let punctuation = (isIPv6 ? ":." : "-._").utf8
        host = isIPv6 ? "[\(name)]" : String(name)
        guard !name.isEmpty, rest.hasPrefix(host), !rest.contains("/"),
            name.utf8.allSatisfy({ $0.isAlphanumeric || punctuation.contains($0) })
        else { throw invalid("must have the form https://HOST[:PORT], without a path or query") }
        rest = rest.dropFirst(host.count)
        let defaultPort: UInt16 = isSecure ? 443 : 80
        guard let port = rest.isEmpty ? defaultPort : UInt16(rest.dropFirst()), port > 0,
            rest.isEmpty || rest.hasPrefix(":")
        else { throw invalid("must have a port from 1 to 65535, or none") }
        authority = port == defaultPort ? host : "\(host):\(port)"
    }
}
