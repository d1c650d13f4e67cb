internal import CMillraceCurl
internal import Glibc
internal import MillraceCurl

/// A blocking HTTP client that signs requests and keeps its connection open between them.
package final class AWSConnection {
    private let endpoint: AWSEndpoint
    /// Nil for the metadata server.
    private let login: AWSLogin?
    private var signer: AWSSigner
    private let caFile: String?
    private let caSetting: String
    private let stallSeconds: Int
    private let isCancelled: () -> Bool
    private var session: CurlSession?

    /// The first request loads libcurl and connects.
    /// - Parameters:
    ///   - caSetting: the name of `caFile` in error messages.
    ///   - stallSeconds: a request fails after this long below 1 KiB per second.
    package init(
        to endpoint: AWSEndpoint, login: AWSLogin?, region: String, service: String,
        caFile: String?, caSetting: String, stallSeconds: Int, isCancelled: @escaping () -> Bool
    ) {
        self.endpoint = endpoint
        self.login = login
        self.caFile = caFile
        signer = AWSSigner(region: region, service: service)
        self.caSetting = caSetting
        self.stallSeconds = stallSeconds
        self.isCancelled = isCancelled
    }

    convenience init(toMetadataServer endpoint: AWSEndpoint, isCancelled: @escaping () -> Bool) {
        self.init(
            to: endpoint, login: nil, region: "", service: "", caFile: nil, caSetting: "",
            stallSeconds: 5, isCancelled: isCancelled)
    }

    /// Sends a request and waits for the response. It is repeated only if the service rejects the
    /// credentials and newer ones exist.
    /// - Parameter upload: returns the body from its start.
    /// - Throws: `AWSError`, `CancellationError`, or the error of the upload.
    package func send(_ request: AWSRequest, upload: (() -> AWSUpload)? = nil) throws -> AWSResponse
    {
        signer.credentials = try login?.credentials(isCancelled: isCancelled)
        let response = try perform(request, upload: upload?())
        // AWS also reports expired and unknown keys with 400 and 403.
        let rejections = response.isOfServiceAccount ? [401] : [400, 401, 403]
        guard let login, rejections.contains(response.status), !AWSFailure(response).isTransient
        else { return response }
        let newer = try login.credentials(replacing: signer.credentials, isCancelled: isCancelled)
        guard newer != signer.credentials else { return response }
        signer.credentials = newer
        return try perform(request, upload: upload?())
    }

    private func perform(_ request: AWSRequest, upload: AWSUpload?) throws -> AWSResponse {
        guard !isCancelled() else { throw CancellationError() }
        let signed = try signer.sign(request, host: endpoint.authority, signsBody: upload == nil)
        let received: CurlSession.Response
        do throws(CurlError) {
            received = try configuredSession().send(
                request.method, "\(endpoint)\(signed.target)", headers: signed.headers,
                body: request.body,
                upload: upload.map { (Int($0.byteCount), $0.read) },
                bytesMax: request.responseBytesMax,
                isCancelled: isCancelled)
        } catch { throw described(error) }

        var response = AWSResponse(
            status: received.status, headers: received.headers, body: received.body)
        response.redact = { [signer] in signer.redacted($0) }
        if case .bearerToken? = signer.credentials { response.isOfServiceAccount = true }
        return response
    }

    /// `SSL_CERT_FILE` on a host without the CA bundle that Debian's libcurl expects.
    private static var fallbackCertificates: String? {
        guard access("/etc/ssl/certs/ca-certificates.crt", R_OK) != 0 else { return nil }
        return getenv("SSL_CERT_FILE").map { String(cString: $0) }
    }

    private func configuredSession() throws(CurlError) -> CurlSession {
        let session = if let session { session } else { try CurlSession() }
        self.session = session

        try session.set(CURLOPT_CONNECTTIMEOUT, number: 10)
        try session.set(CURLOPT_LOW_SPEED_LIMIT, number: 1024)
        try session.set(CURLOPT_LOW_SPEED_TIME, number: stallSeconds)
        if endpoint.isLoopback || login == nil { try session.set(CURLOPT_PROXY, text: "") }
        if let caFile = caFile ?? Self.fallbackCertificates {
            try session.set(CURLOPT_CAINFO, text: caFile)
            try session.set(CURLOPT_CAPATH, pointer: nil)
        }
        return session
    }

    private func described(_ error: CurlError) -> any Error {
        switch error {
        case .notInstalled: AWSError("\(error)", needsAction: true)
        case .unusable: AWSError("\(error)")
        case .aborted(let cause): cause ?? CancellationError()
        case .tooLarge(let limit):
            AWSError(
                "the response from \(endpoint) exceeds the limit of \(limit)", needsAction: true)
        case .failed(let code, let detail):
            described(code, cause: AWSText.firstLine(signer.redacted(detail)))
        }
    }

    private func described(_ code: CURLcode, cause: String) -> AWSError {
        switch code {
        case CURLE_COULDNT_RESOLVE_HOST, CURLE_COULDNT_RESOLVE_PROXY, CURLE_COULDNT_CONNECT:
            let subject =
                login == nil
                ? "that this host is a Google Cloud VM" : "the endpoint, the region and the network"
            return AWSError("cannot connect to \(endpoint): \(cause); check \(subject)")
        case CURLE_OPERATION_TIMEDOUT:
            return AWSError("the request to \(endpoint) timed out: \(cause)")
        case CURLE_PEER_FAILED_VERIFICATION:
            return AWSError(
                "the TLS certificate of \(endpoint) is not trusted: \(cause); check the host name, "
                    + "or set \(caSetting) to the CA that issued it", needsAction: true)
        case CURLE_SSL_CACERT_BADFILE:
            return AWSError(
                "cannot load the CA certificates: \(cause); set \(caSetting) to a readable "
                    + "PEM file",
                needsAction: true)
        case CURLE_SSL_CONNECT_ERROR:
            return AWSError(
                "the TLS handshake with \(endpoint) failed: \(cause); check that the port serves "
                    + "HTTPS")
        default: return AWSError("the request to \(endpoint) failed: \(cause)")
        }
    }
}
