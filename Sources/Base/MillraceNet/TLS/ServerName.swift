internal import CMillraceTLS

/// The name by which TLS knows a host.
package enum ServerName {
    /// A host name without the final dot, which only DNS uses (RFC 6066, section 3).
    package static func of(_ host: String) -> String {
        host.count > 1 && host.hasSuffix(".") ? String(host.dropLast()) : host
    }

    /// Tells a client's session which host it connects to.
    /// - Parameter ssl: an `SSL`.
    /// - Returns: false if the host is not a valid name.
    package static func expect(_ host: String, in ssl: OpaquePointer, verifies: Bool = true) -> Bool
    {
        if let ip = IPAddress(host) {
            // An address is never sent as a server name.
            return !verifies || millrace_tls_expect_address(ssl, ip.description) == 1
        }
        let name = of(host)
        guard millrace_tls_send_name(ssl, name) == 1 else { return false }
        guard verifies else { return true }

        // A certificate that has the dot also identifies the host.
        return millrace_tls_expect_name(ssl, name) == 1
            && (name == host || SSL_add1_host(ssl, host) == 1)
    }
}
