internal import CMillraceHTTP
internal import CMillraceTLS
internal import Glibc
package import MillraceNet

/// Sends one HTTP or HTTPS request with libevent's client, blocking the calling thread.
///
/// It verifies the server's certificate and name. It uses no proxy and follows no redirect.
package final class HTTPCall {
    package typealias Response = (status: Int, body: [UInt8])

    /// `SSL_OP_IGNORE_UNEXPECTED_EOF`, a macro that Swift does not import.
    private static let ignoreUnexpectedEOF: UInt64 = 1 << 7

    private let base: OpaquePointer
    private var status: Int32 = 0
    private var body: [UInt8] = []
    private var location: String?
    private var isTooLarge = false
    private var hasEnded = false

    private init() throws(NetError) {
        guard let base = event_base_new() else { throw .system("event_base_new", ENOMEM) }
        self.base = base
    }

    deinit { event_base_free(base) }

    /// Returns the body of an HTTPS response with status 200. Errors omit the URL's path and query.
    /// - Parameters:
    ///   - trusted: CAs to trust in addition to the system's.
    ///   - timeout: for everything but the name lookup, which has the resolver's own limit.
    package static func get(
        _ url: String, alsoTrusting trusted: PEMSource?, bytesMax: Int, timeout: Duration
    ) throws(NetError) -> [UInt8] {
        let origin = try Target(url, requiresTLS: true).origin
        let (status, body) = try send(
            "GET", url, alsoTrusting: trusted, bytesMax: bytesMax, timeout: timeout)
        guard status == 200 else { throw .tls("\(origin): HTTP status \(status)") }
        return body
    }

    /// Like `get`, for any method, scheme and status.
    package static func send(
        _ method: String, _ url: String, headers: [(String, String)] = [], body: [UInt8] = [],
        alsoTrusting trusted: PEMSource?, bytesMax: Int, timeout: Duration
    ) throws(NetError) -> Response {
        try exchange(
            method, url, headers: headers, body: body, alsoTrusting: trusted, bytesMax: bytesMax,
            timeout: timeout
        ).response
    }

    /// Like `send`, and also returns the Location header.
    package static func exchange(
        _ method: String, _ url: String, headers: [(String, String)], body: [UInt8],
        alsoTrusting trusted: PEMSource?, bytesMax: Int, timeout: Duration
    ) throws(NetError) -> (response: Response, location: String?) {
        let target = try Target(url, requiresTLS: false)
        var settings = TLSSettings()
        settings.trusted = trusted
        let context = target.usesTLS ? try TLSContext(settings, role: .client) : nil
        if let context { SSL_CTX_set_default_verify_paths(context.pointer) }
        let call = try HTTPCall()
        defer { withExtendedLifetime((context, call)) {} }
        let methods = ["POST": EVHTTP_REQ_POST, "PUT": EVHTTP_REQ_PUT, "DELETE": EVHTTP_REQ_DELETE]
        let message = (methods[method] ?? EVHTTP_REQ_GET, headers, body)
        let response = try call.run(message, target, context, bytesMax: bytesMax, timeout: timeout)
        return (response, call.location)
    }

    private typealias Message = (
        method: evhttp_cmd_type, headers: [(String, String)], body: [UInt8]
    )

    /// The parts of a URL.
    private struct Target {
        /// Without the brackets of an IPv6 address.
        let host: String
        let port: UInt16
        let usesTLS: Bool
        /// The value of the Host header.
        let authority: String
        let pathAndQuery: String

        var origin: String { "\(usesTLS ? "https" : "http")://\(authority)" }

        init(_ url: String, requiresTLS: Bool) throws(NetError) {
            let invalid = NetError.tls("the URL must have the form https://HOST[:PORT]/PATH")
            guard let uri = evhttp_uri_parse(url) else { throw invalid }
            defer { evhttp_uri_free(uri) }
            func text(_ part: UnsafePointer<CChar>?) -> String {
                part.map { String(cString: $0) } ?? ""
            }
            let (name, number) = (text(evhttp_uri_get_host(uri)), evhttp_uri_get_port(uri))
            let scheme = text(evhttp_uri_get_scheme(uri)).lowercased()
            usesTLS = scheme == "https"
            guard usesTLS || scheme == "http" && !requiresTLS, !name.isEmpty,
                let port = UInt16(exactly: number < 0 ? (usesTLS ? 443 : 80) : number)
            else { throw invalid }
            let (path, query) = (text(evhttp_uri_get_path(uri)), text(evhttp_uri_get_query(uri)))
            (host, self.port) = (name.filter { $0 != "[" && $0 != "]" }, port)
            authority = number < 0 ? name : "\(name):\(port)"
            pathAndQuery = (path.isEmpty ? "/" : path) + (query.isEmpty ? "" : "?\(query)")
        }
    }

    private func run(
        _ message: Message, _ target: Target, _ context: TLSContext?, bytesMax: Int,
        timeout: Duration
    ) throws(NetError) -> Response {
        var ssl: OpaquePointer?
        if let context { ssl = try Self.session(for: target.host, context) }
        let options = Int32(BEV_OPT_CLOSE_ON_FREE.rawValue | BEV_OPT_DEFER_CALLBACKS.rawValue)
        let stream =
            ssl == nil
            ? bufferevent_socket_new(base, -1, options)
            : bufferevent_openssl_socket_new(base, -1, ssl, BUFFEREVENT_SSL_CONNECTING, options)
        guard let stream,
            let connection = evhttp_connection_base_bufferevent_new(
                base, nil, stream, target.host, target.port)
        else { throw .system("evhttp_connection_new", ENOMEM) }
        defer { evhttp_connection_free(connection) }
        if let ssl {
            // Many servers end a response by closing the socket without a TLS alert.
            SSL_set_options(ssl, Self.ignoreUnexpectedEOF)
            bufferevent_openssl_set_allow_dirty_shutdown(stream, 1)
        }
        evhttp_connection_set_max_body_size(connection, bytesMax)
        evhttp_connection_set_max_headers_size(connection, 64 << 10)
        try send(message, to: target, on: connection)
        var limit = timeval(tv_sec: Int(timeout.components.seconds), tv_usec: 0)
        event_base_loopexit(base, &limit)
        if !hasEnded { event_base_dispatch(base) }
        if status != 0 { return (Int(status), body) }
        let verified = ssl.map(SSL_get_verify_result) ?? Int(X509_V_OK)
        let cause =
            if isTooLarge {
                "the response is larger than \(bytesMax) bytes"
            } else if verified != Int(X509_V_OK) {
                "the server's certificate is not trusted: "
                    + String(cString: X509_verify_cert_error_string(verified))
            } else if hasEnded {
                "the connection failed"
            } else {
                "no complete response within \(limit.tv_sec) s"
            }
        throw .tls("\(target.origin): \(cause)")
    }

    private static func session(
        for host: String, _ context: TLSContext
    ) throws(NetError) -> OpaquePointer {
        guard let ssl = SSL_new(context.pointer) else { throw .system("SSL_new", ENOMEM) }
        guard ServerName.expect(host, in: ssl) else {
            SSL_free(ssl)
            throw .tls("\(host) is not a valid host name")
        }
        return ssl
    }

    private func send(
        _ message: Message, to target: Target, on connection: OpaquePointer
    ) throws(NetError) {
        let request = evhttp_request_new(
            { request, context in HTTPCall.from(context)?.ended(request) },
            Unmanaged.passUnretained(self).toOpaque())
        guard let request else { throw .system("evhttp_request_new", ENOMEM) }
        evhttp_request_set_error_cb(request) { error, context in
            HTTPCall.from(context)?.isTooLarge = error == EVREQ_HTTP_DATA_TOO_LONG
        }
        let headers = evhttp_request_get_output_headers(request)
        evhttp_add_header(headers, "Host", target.authority)
        evhttp_add_header(headers, "Accept", "application/json")
        evhttp_add_header(headers, "Connection", "close")
        for (name, value) in message.headers { evhttp_add_header(headers, name, value) }
        evbuffer_add(evhttp_request_get_output_buffer(request), message.body, message.body.count)
        guard evhttp_make_request(connection, request, message.method, target.pathAndQuery) == 0
        else { throw .tls("\(target.origin): the connection failed") }
    }

    private static func from(_ context: UnsafeMutableRawPointer?) -> HTTPCall? {
        context.map { Unmanaged<HTTPCall>.fromOpaque($0).takeUnretainedValue() }
    }

    private func ended(_ request: OpaquePointer?) {
        hasEnded = true
        event_base_loopbreak(base)
        guard let request else { return }
        status = evhttp_request_get_response_code(request)
        location = evhttp_find_header(evhttp_request_get_input_headers(request), "Location")
            .map { String(cString: $0) }
        let input = evhttp_request_get_input_buffer(request)
        body = [UInt8](repeating: 0, count: evbuffer_get_length(input))
        evbuffer_remove(input, &body, body.count)
    }
}
