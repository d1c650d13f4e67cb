internal import Glibc
internal import MillraceBase
package import Server
internal import Synchronization

/// Ports of the loopback address that nobody listens on.
package enum FreePorts {
    /// Below what Linux gives to outgoing connections, and above what services are known for. A
    /// port of a node that is down must not become the local end of another's connection: the node
    /// could not start again, and who dials it could even reach himself.
    private static let range: ClosedRange<UInt16> = 15_000...32_000
    private static let triesMax = 20_000
    /// A cluster gets its ports in several calls, before any of its processes listens.
    private static let tried = Mutex<Set<UInt16>>([])

    /// Returns ports that no other call returns. Another process may take one before it is used.
    package static func take(_ count: Int) throws(CommandError) -> [UInt16] {
        var sockets: [Int32] = []
        defer { for descriptor in sockets { close(descriptor) } }
        var ports: [UInt16] = []
        var tries = 0
        while ports.count < count {
            let descriptor = socket(
                AF_INET, Int32(SOCK_STREAM.rawValue | SOCK_CLOEXEC.rawValue), 0)
            guard descriptor >= 0 else {
                throw CommandError("cannot create a socket: \(errorText(errno))")
            }
            sockets.append(descriptor)
            var port = UInt16.random(in: range)
            while !bind(descriptor, to: port) {
                tries += 1
                guard errno == EADDRINUSE, tries < triesMax else {
                    throw CommandError("cannot find a free port: \(errorText(errno))")
                }
                port = .random(in: range)
            }
            ports.append(port)
        }
        return ports
    }

    private static func bind(_ descriptor: Int32, to port: UInt16) -> Bool {
        guard tried.withLock({ $0.insert(port).inserted }) else {
            errno = EADDRINUSE
            return false
        }
        return withLoopbackAddress(port: port) { Glibc.bind(descriptor, $0, $1) } == 0
    }
}

/// Makes a socket call with the address of a port on 127.0.0.1.
func withLoopbackAddress(
    port: UInt16, _ call: (UnsafePointer<sockaddr>, socklen_t) -> Int32
) -> Int32 {
    var address = sockaddr_in()
    address.sin_family = sa_family_t(AF_INET)
    address.sin_port = port.bigEndian
    address.sin_addr.s_addr = UInt32(0x7F00_0001).bigEndian
    return withUnsafePointer(to: &address) { pointer in
        pointer.withMemoryRebound(to: sockaddr.self, capacity: 1) {
            call($0, socklen_t(MemoryLayout<sockaddr_in>.size))
        }
    }
}
