internal import Glibc
internal import MillraceBase

/// Asks the kernel which user holds the other end of a TCP connection on this machine.
enum SocketOwner {
    /// From <linux/netlink.h> and <linux/sock_diag.h>.
    private static let diagnostics: Int32 = 4
    private static let byFamily: UInt16 = 20

    /// Nil if no process holds it. The kernel reports a closed socket as root's, without an inode.
    static func user(of peer: SocketAddress, connectedTo local: SocketAddress) -> UInt32? {
        let kind = Int32(SOCK_DGRAM.rawValue | SOCK_CLOEXEC.rawValue)
        let link = socket(AF_NETLINK, kind, diagnostics)
        // Sandboxes such as gVisor have only the tables, which are much slower.
        guard link >= 0 else { return listedUser(of: peer, connectedTo: local) }
        defer { close(link) }

        let request = request(from: peer, to: local)
        var response = [UInt8](repeating: 0, count: 512)
        guard send(link, request, request.count, 0) == request.count,
            recv(link, &response, 512, Int32(MSG_DONTWAIT)) >= 88
        else { return nil }

        // A header of 16 bytes precedes `inet_diag_msg`. Without the connection, the kernel
        // describes a socket that listens on the peer's port.
        return response.withUnsafeBytes { bytes in
            let isFound =
                bytes.loadUnaligned(fromByteOffset: 4, as: UInt16.self) == byFamily
                && bytes.loadUnaligned(fromByteOffset: 22, as: UInt16.self) == local.port.bigEndian
                && bytes.loadUnaligned(fromByteOffset: 84, as: UInt32.self) != 0
            return isFound ? bytes.loadUnaligned(fromByteOffset: 80, as: UInt32.self) : nil
        }
    }

    /// `nlmsghdr` and `inet_diag_req_v2`, for one socket in any state.
    private static func request(from source: SocketAddress, to target: SocketAddress) -> [UInt8] {
        var bytes = [UInt8](repeating: 0, count: 72)
        bytes.withUnsafeMutableBytes { bytes in
            bytes.storeBytes(of: 72, toByteOffset: 0, as: UInt32.self)
            bytes.storeBytes(of: byFamily, toByteOffset: 4, as: UInt16.self)
            bytes.storeBytes(of: 1, toByteOffset: 6, as: UInt16.self)
            bytes[16] = UInt8(source.family)
            bytes[17] = UInt8(IPPROTO_TCP)
            bytes.storeBytes(of: .max, toByteOffset: 20, as: UInt32.self)
            for (index, address) in [source, target].enumerated() {
                bytes.storeBytes(
                    of: address.port.bigEndian, toByteOffset: 24 + 2 * index, as: UInt16.self)
                for (place, word) in words(of: address.ip).enumerated() {
                    let offset = 28 + 16 * index + 4 * place
                    bytes.storeBytes(of: word, toByteOffset: offset, as: UInt32.self)
                }
            }
            bytes.storeBytes(of: .max, toByteOffset: 64, as: UInt64.self)
        }
        return bytes
    }

    private static func listedUser(
        of peer: SocketAddress, connectedTo local: SocketAddress
    ) -> UInt32? {
        func matches(_ text: Substring, _ address: SocketAddress) -> Bool {
            let parts = text.utf8.split(separator: UInt8(ascii: ":")).map { Array($0) }
            func number(_ digits: some Collection<UInt8>) -> UInt32? {
                UInt32(String(decoding: digits, as: UTF8.self), radix: 16)
            }
            guard parts.count == 2, number(parts[1]) == UInt32(address.port) else { return false }
            let found = stride(from: 0, to: parts[0].count, by: 8).compactMap {
                number(parts[0][$0...].prefix(8))
            }
            let own = words(of: address.ip)
            return found == own || found == [0, 0, UInt32(0xFFFF).bigEndian] + own
        }
        let rows = ["/proc/net/tcp", "/proc/net/tcp6"].flatMap(SystemFiles.lines)
            .map { $0.split(whereSeparator: \.isWhitespace) }
        return rows.first {
            $0.count > 9 && $0[9] != "0" && matches($0[1], peer) && matches($0[2], local)
        }.flatMap { UInt32($0[7]) }
    }

    /// The address as it lies in the kernel's memory.
    private static func words(of ip: IPAddress) -> [UInt32] {
        let all = ip.isIPv4 ? [ip.low] : [ip.high >> 32, ip.high, ip.low >> 32, ip.low]
        return all.map { UInt32(truncatingIfNeeded: $0).bigEndian }
    }
}
