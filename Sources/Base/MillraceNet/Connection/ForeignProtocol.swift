/// A protocol whose first four bytes were read as the size of a Kafka frame.
package enum ForeignProtocol: Sendable, Equatable {
    case tls, http

    private static let httpStarts = [
        "GET ", "HEAD", "POST", "PUT ", "DELE", "OPTI", "PATC", "CONN", "TRAC", "PRI ", "HTTP",
    ].map { $0.utf8.reduce(Int32(0)) { $0 << 8 | Int32($1) } }

    /// Returns nil if the bytes are not recognized.
    package init?(frameSize size: Int32) {
        // A TLS record starts with its type (21: alert, 22: handshake) and the version 3.x.
        if [0x1503, 0x1603].contains(size >> 16), size >> 8 & 0xFF <= 4 {
            self = .tls
        } else if Self.httpStarts.contains(size) {
            self = .http
        } else {
            return nil
        }
    }

    /// The cause and the fix, for the log of a Kafka listener that received this protocol.
    package var listenerAdvice: String {
        switch self {
        case .tls:
            "the client sent a TLS handshake to a listener without TLS: connect it to an SSL or "
                + "SASL_SSL listener, or set its security.protocol to this listener's"
        case .http:
            "the client sent an HTTP request to a Kafka listener: use millrace.http.listener for "
                + "metrics and health checks, or millrace console for the web console"
        }
    }

    /// The cause, for a Kafka client that received this protocol as a response.
    package var responseCause: String {
        switch self {
        case .tls: "the port expects TLS, but the connection is plaintext"
        case .http: "the port serves HTTP, not the Kafka protocol"
        }
    }
}
