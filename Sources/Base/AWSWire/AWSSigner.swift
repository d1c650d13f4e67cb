// Whole-module builds attribute `tm` to whichever C module declares it first.
internal import CMillraceCurl
internal import CMillraceTLS
internal import Glibc
internal import MillraceBase

/// Signs requests with AWS Signature Version 4, or adds a bearer token to them.
package struct AWSSigner: Sendable {
    /// Nil sends requests without authorization.
    var credentials: AWSCredentials?
    let region: String
    let service: String

    /// Replaces the credentials in a text, also where they are percent-encoded.
    func redacted(_ text: String) -> String {
        let secrets: [String] =
            switch credentials {
            case .keys(let keys)?: [keys.id, keys.secret, keys.sessionToken].compactMap { $0 }
            case .bearerToken(let token)?: [token]
            case nil: []
            }
        let values = secrets.flatMap { [$0, PercentEncoding.component.encoded($0)] }
            .sorted { $0.count > $1.count }
        let bytes = values.reduce(Array(text.utf8)) { $0.replacing($1.utf8, with: "***".utf8) }
        return String(decoding: bytes, as: UTF8.self)
    }

    /// - Returns: the encoded path and query, and all header lines.
    func sign(_ request: AWSRequest, host: String, signsBody: Bool) throws -> (
        target: String, headers: [String]
    ) {
        var fields = ["host": host]
        for (name, value) in request.headers {
            guard name.utf8.allSatisfy({ $0.isAlphanumeric || $0 == UInt8(ascii: "-") }),
                !name.isEmpty, value.utf8.allSatisfy({ (0x20..<0x7F).contains($0) }),
                value.contains(where: { $0 != " " })
            else { throw AWSError("an HTTP header is empty or is not printable ASCII") }
            fields[name.lowercased()] = value.split(separator: " ").joined(separator: " ")
        }
        let path = PercentEncoding.path.encoded(request.path)
        let pairs: [(String, String)] = request.query.map {
            (
                PercentEncoding.component.encoded($0.name),
                PercentEncoding.component.encoded($0.value)
            )
        }
        let query = pairs.sorted { $0 < $1 }.map { "\($0)=\($1)" }.joined(separator: "&")
        let target = query.isEmpty ? path : "\(path)?\(query)"
        guard case .keys(let keys)? = credentials else {
            if case .bearerToken(let token)? = credentials {
                fields["authorization"] = "Bearer \(token)"
            }
            fields.merge(request.unsignedHeaders) { $1 }
            return (target, fields.map { "\($0.key): \($0.value)" }.sorted())
        }
        let time = Self.currentTime()
        let bodyHash = signsBody ? try Self.hash(request.body) : "UNSIGNED-PAYLOAD"
        // Cloud Storage refuses a request that mixes its own headers with those of S3.
        let isGoogle = request.headers.keys.contains { $0.hasPrefix("x-goog-") }
        let (scheme, prefix) = isGoogle ? ("GOOG4", "x-goog") : ("AWS4", "x-amz")
        fields["\(prefix)-date"] = time
        fields["x-amz-security-token"] = keys.sessionToken
        if service == "s3" { fields["\(prefix)-content-sha256"] = bodyHash }
        let headers = fields.sorted { $0.key < $1.key }
        let names = headers.map(\.key).joined(separator: ";")
        // Every service except S3 signs the path encoded twice.
        let signedPath = service == "s3" ? path : PercentEncoding.path.encoded(path)
        let lines = headers.map { "\($0.key):\($0.value)\n" }.joined()
        let canonical = [request.method, signedPath, query, lines, names, bodyHash]
        let scopeEnd = isGoogle ? ["storage", "goog4_request"] : [service, "aws4_request"]
        let scopeParts = [String(time.prefix(8)), region] + scopeEnd
        let scope = scopeParts.joined(separator: "/")
        let requestHash = try Self.hash(Array(canonical.joined(separator: "\n").utf8))
        let message = "\(scheme)-HMAC-SHA256\n\(time)\n\(scope)\n\(requestHash)"
        let key = Array("\(scheme)\(keys.secret)".utf8)
        let signature = try (scopeParts + [message]).reduce(key, Self.hmac).hexText
        let authorization =
            "authorization: \(scheme)-HMAC-SHA256 Credential=\(keys.id)/\(scope), "
            + "SignedHeaders=\(names), Signature=\(signature)"
        return (
            target,
            (headers + request.unsignedHeaders).map { "\($0.key): \($0.value)" } + [authorization]
        )
    }

    /// The time in the form 20240131T235959Z.
    private static func currentTime() -> String {
        SystemClock.timestamp().rfc3339.prefix(19).filter { $0 != "-" && $0 != ":" } + "Z"
    }

    /// The value of the Content-MD5 header for a body in parts.
    package static func contentMD5(parts: Int, _ part: (Int) throws -> [UInt8]) throws -> String {
        let context = EVP_MD_CTX_new()
        defer { EVP_MD_CTX_free(context) }
        var isValid = context != nil && EVP_DigestInit_ex(context, EVP_md5(), nil) == 1
        for index in 0..<parts where isValid {
            let bytes = try part(index)
            isValid = EVP_DigestUpdate(context, bytes, bytes.count) == 1
        }
        var digest = [UInt8](repeating: 0, count: 16)
        guard isValid, EVP_DigestFinal_ex(context, &digest, nil) == 1 else {
            throw AWSError("OpenSSL failed to compute an MD5 digest")
        }
        return Base64.encode(digest)
    }

    private static func hash(_ bytes: [UInt8]) throws -> String {
        var digest = [UInt8](repeating: 0, count: 32)
        guard EVP_Digest(bytes, bytes.count, &digest, nil, EVP_sha256(), nil) == 1 else {
            throw AWSError("OpenSSL failed to compute a SHA-256 digest")
        }
        return digest.hexText
    }

    private static func hmac(key: [UInt8], _ text: String) throws -> [UInt8] {
        var digest = [UInt8](repeating: 0, count: 32)
        let bytes = Array(text.utf8)
        guard HMAC(EVP_sha256(), key, Int32(key.count), bytes, bytes.count, &digest, nil) != nil
        else { throw AWSError("OpenSSL failed to compute an HMAC") }
        return digest
    }
}
