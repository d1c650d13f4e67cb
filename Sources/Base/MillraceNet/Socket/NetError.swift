internal import MillraceBase

/// Faults of sockets, TLS and the HTTP server.
package enum NetError: Error, Equatable, Sendable {
    /// A system call failed with this `errno`.
    case system(String, Int32)
    /// Another socket listens there already.
    case addressInUse(String)
    /// The address is not one of this machine, or the port needs rights that we lack.
    case cannotBind(String, Int32)
    /// A text that is not `host`, an address or a port.
    case invalidAddress(String)
    /// The name has no address.
    case unresolved(String, String)
    /// Certificates, keys or TLS settings that cannot be used: one sentence that names the file or
    /// setting.
    case tls(String)
}

extension NetError: CustomStringConvertible {
    package var description: String {
        switch self {
        case .system(let call, let code): "\(call): \(errorText(code))"
        case .addressInUse(let address): "\(address) is in use by another process"
        case .cannotBind(let address, let code):
            "cannot listen on \(address): \(errorText(code))"
        case .invalidAddress(let text): "\(text) is not a valid address"
        case .unresolved(let host, let why): "cannot resolve \(host): \(why)"
        case .tls(let text): text
        }
    }
}
