internal import MillraceAWS
internal import MillraceBase
internal import MillraceHTTP
internal import MillraceNet
internal import MillraceStreams
internal import SQLPython
internal import Synchronization

/// Sends the S3 requests of the Python libraries on to one bucket, with its current login.
///
/// The libraries keep their first keys, give up after seconds of trouble, and cannot use all logins
/// and conditions of Cloud Storage. They get a loopback endpoint instead, and a random access key
/// that selects the relay.
final class BucketRelay: Sendable {
    /// A connection to the bucket, which serves one request at a time.
    private final class Link: Sendable {
        let client = Mutex<BucketClient?>(nil)
    }

    /// Whether the library still waits for a response.
    private final class Caller: Sendable {
        let hasLeft = Atomic(false)
    }

    /// The process's server, which starts with its first relay.
    private struct Registry {
        var server: HTTPServer?
        var keys: [BucketAccess: String] = [:]
        var relays: [String: BucketRelay] = [:]
    }

    private static let registry = Mutex(Registry())
    private static let bodyBytesMax = 1 << 30
    private static let idleLinksMax = 16
    private static let requestHeaders: Set = [
        "content-type", "range", "if-match", "if-none-match", "x-amz-copy-source",
    ]
    private static let responseHeaders: Set = ["etag", "last-modified", "content-range"]

    private let access: BucketAccess
    private let address: S3Address
    private let context: ConnectorContext
    private let idle = Mutex<[Link]>([])

    private init(_ access: BucketAccess, secrets: @escaping SecretReader) throws {
        self.access = access
        address = try S3Address(access.root)
        context = access.context(secrets: secrets)
        // This reports a missing secret or an invalid endpoint before a library can reword it.
        _ = try access.client(context)
    }

    /// Returns what an S3 client needs to reach the bucket while this process runs.
    static func open(
        _ access: BucketAccess, secrets: @escaping SecretReader
    ) throws -> (endpoint: String, key: String) {
        let relay = try BucketRelay(access, secrets: secrets)
        return try registry.withLock { registry in
            let server =
                try registry.server
                ?? HTTPServer(
                    host: "127.0.0.1", port: 0, tls: nil, bodyBytesMax: bodyBytesMax,
                    limit: HTTPConnectionLimit(connections: 256), deferred: { accept($0, $1) })
            let key = registry.keys[access] ?? String(UInt128.random(in: 0 ... .max), radix: 16)

            registry.server = server
            registry.keys[access] = key
            registry.relays[key] = relay
            return ("http://127.0.0.1:\(server.port)", key)
        }
    }

    private static func accept(_ request: HTTPRequest, _ exchange: HTTPExchange) {
        // The header starts with `AWS4-HMAC-SHA256 Credential=KEY/`.
        let credential = (request.header("authorization") ?? "").drop { $0 != "=" }.dropFirst()
        let key = String(credential.prefix { $0 != "/" })
        guard let relay = registry.withLock({ $0.relays[key] }),
            (request.path + "/").utf8.starts(with: "/\(relay.address.bucket)/".utf8)
        else {
            return exchange.respond(failure(403, "AccessDenied", "the key is not for this bucket"))
        }

        do {
            try WorkerThread.detached(name: "bucket-relay") { relay.serve(request, exchange) }
        } catch { exchange.respond(failure(503, "SlowDown", "\(error)")) }
    }

    private func serve(_ request: HTTPRequest, _ exchange: HTTPExchange) {
        let caller = Caller()
        exchange.onDisconnect { caller.hasLeft.store(true, ordering: .relaxed) }
        let retries = BucketRetries { caller.hasLeft.load(ordering: .relaxed) }

        // A library would repeat a status that promises recovery, and so multiply the wait.
        let received: AWSResponse
        do {
            let deletesEach = access.isCloudStorage && request.queryValue("delete") != nil
            received =
                try deletesEach
                ? deleteEach(of: request, retries) : send(translated(request), retries)
        } catch { return exchange.respond(Self.failure(400, "RelayError", "\(error)")) }

        guard received.status < 300 else {
            // The body of an error can repeat the credentials.
            let cause = AWSFailure(received)
            let error = cause.error("a request to \(address)", access.aws)
            let status = received.status < 400 || cause.isTransient ? 400 : received.status
            let code = cause.isTransient ? "RelayError" : cause.code
            return exchange.respond(Self.failure(status, code, error.description))
        }

        var response = HTTPResponse(
            status: received.status,
            contentType: received.headers["content-type"] ?? "application/octet-stream",
            body: received.body)
        response.headers = received.headers.filter { Self.responseHeaders.contains($0.key) }
            .map { ($0.key, $0.value) }
        guard request.method == "HEAD" else { return exchange.respond(response) }

        // Only a stream can state another length than that of its body.
        response.headers.append(("content-length", received.headers["content-length"] ?? "0"))
        exchange.beginStream(response)
        exchange.endStream()
    }

    private func send(_ request: AWSRequest, _ retries: BucketRetries) throws -> AWSResponse {
        let link = idle.withLock { $0.popLast() } ?? Link()
        defer { idle.withLock { if $0.count < Self.idleLinksMax { $0.append(link) } } }

        return try link.client.withLock { stored in
            let client = try stored ?? access.client(context)
            stored = client
            return try retries.send(
                request, to: address.settings(from: access.aws), through: client, context: context)
        }
    }

    /// Replaces S3's DeleteObjects by the requests that Cloud Storage is known to have.
    private func deleteEach(of bulk: HTTPRequest, _ retries: BucketRetries) throws -> AWSResponse {
        let entities: [Substring: String] = [
            "amp": "&", "lt": "<", "gt": ">", "quot": "\"", "apos": "'",
        ]
        var result = ""

        for element in String(decoding: bulk.body, as: UTF8.self).matches(of: /<Key>([^<]+)/) {
            let key = String(element.1).replacing(/&([a-z]+);/) { entities[$0.1] ?? String($0.0) }
            let path = "/\(address.bucket)/\(key)"
            let response = try send(AWSRequest(method: "DELETE", path: path), retries)
            guard response.status < 300 || response.status == 404 else { return response }
            result += "<Deleted><Key>\(element.1)</Key></Deleted>"
        }
        return AWSResponse(status: 200, body: Array("<DeleteResult>\(result)</DeleteResult>".utf8))
    }

    private func translated(_ given: HTTPRequest) throws -> AWSRequest {
        var request = AWSRequest(
            method: given.method, path: given.path, query: given.query, body: given.body,
            responseBytesMax: Self.bodyBytesMax)
        if address.isInHostName(address.settings(from: access.aws)) {
            let key = given.path.utf8.dropFirst(address.bucket.utf8.count + 2)
            request.path = "/" + String(decoding: key, as: UTF8.self)
        }

        for (name, value) in given.headers where Self.requestHeaders.contains(name) {
            request.headers[name] = value.isEmpty ? nil : value
        }
        if let length = given.header("x-amz-decoded-content-length") {
            request.body = try Self.joinedChunks(of: given.body, length: Int(length))
        }
        // Bulk deletions and buckets with Object Lock require a checksum.
        if !request.body.isEmpty {
            let body = request.body
            request.headers["content-md5"] = try AWSSigner.contentMD5(parts: 1) { _ in body }
        }
        guard access.isCloudStorage, request.method == "PUT" else { return request }

        // Cloud Storage applies If-None-Match only to reads.
        if request.headers.removeValue(forKey: "if-none-match") != nil {
            request.headers["x-goog-if-generation-match"] = "0"
        }
        let source = request.headers.removeValue(forKey: "x-amz-copy-source")
        request.headers["x-goog-copy-source"] = source
        return request
    }

    /// Decodes `aws-chunked`, in which a line with its hexadecimal size precedes each chunk.
    private static func joinedChunks(of body: [UInt8], length: Int?) throws -> [UInt8] {
        var rest = body[...]
        var content: [UInt8] = []
        while let end = rest.firstIndex(of: UInt8(ascii: "\n")) {
            let digits = String(decoding: rest[..<end], as: UTF8.self).prefix(while: \.isHexDigit)
            guard let size = Int(digits, radix: 16), size > 0 else { break }
            content += rest[(end + 1)...].prefix(size)
            rest = rest[(end + 1)...].dropFirst(size).dropFirst(2)
        }

        guard content.count == length else {
            throw ConnectorError("the chunks of an upload are incomplete", needsAction: true)
        }
        return content
    }

    private static func failure(_ status: Int, _ code: String, _ message: String) -> HTTPResponse {
        let text = message.replacing("&", with: "&amp;").replacing("<", with: "&lt;")
        return HTTPResponse(
            status: status, contentType: "application/xml",
            text: "<Error><Code>\(code)</Code><Message>\(text)</Message></Error>")
    }
}
