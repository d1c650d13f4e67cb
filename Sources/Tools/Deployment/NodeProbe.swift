internal import Glibc
internal import MillraceBase
internal import MillraceProtocol

/// Asks a node from outside whether it serves clients.
enum NodeProbe {
    /// Whether the node tells that clients may use it: Metadata v1 for no topics.
    static func isServing(port: UInt16, id: NodeID) -> Bool {
        guard let descriptor = connection(port: port) else { return false }
        defer { close(descriptor) }
        return brokers(descriptor).contains(id.rawValue)
    }

    private static func connection(port: UInt16) -> Int32? {
        let descriptor = socket(AF_INET, Int32(SOCK_STREAM.rawValue | SOCK_CLOEXEC.rawValue), 0)
        guard descriptor >= 0 else { return nil }
        var limit = timeval(tv_sec: 2, tv_usec: 0)
        let size = socklen_t(MemoryLayout<timeval>.size)
        setsockopt(descriptor, SOL_SOCKET, SO_RCVTIMEO, &limit, size)
        setsockopt(descriptor, SOL_SOCKET, SO_SNDTIMEO, &limit, size)
        guard withLoopbackAddress(port: port, { connect(descriptor, $0, $1) }) == 0 else {
            close(descriptor)
            return nil
        }
        return descriptor
    }

    private static func brokers(_ descriptor: Int32) -> [Int32] {
        var request = MetadataRequest()
        request.topics = []
        var writer = ByteWriter()
        do throws(CodecError) {
            try writer.writeRequest(
                request, api: .metadata, version: 1, correlationID: 1, clientID: "millrace-local")
        } catch {
            return []
        }
        let bytes = writer.array()
        guard send(descriptor, bytes, bytes.count, Int32(MSG_NOSIGNAL)) == bytes.count,
            let size = SystemFiles.read(from: descriptor, limit: 4), size.count == 4
        else { return [] }
        let length = size.reduce(0) { $0 << 8 | Int($1) }
        guard (8...1 << 20).contains(length),
            let frame = SystemFiles.read(from: descriptor, limit: length), frame.count == length
        else { return [] }
        return frame.withUnsafeBytes { bytes -> [Int32] in
            var reader = ByteReader(bytes)
            do throws(CodecError) {
                try reader.skip(4)
                return try MetadataResponse(from: &reader, version: 1).brokers.map(\.nodeId)
            } catch {
                return []
            }
        }
    }
}
