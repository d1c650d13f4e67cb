internal import MillraceBase
internal import MillraceProtocol

// The bytes of a coordinator's record: a version, then a message.
extension CoordinatorRecord {
    static func bytes(_ message: some Message, _ version: Int16) -> [UInt8] {
        do throws(CodecError) {
            return try CoordinatorFraming.bytes(message, version: version)
        } catch {
            // Texts were checked when they came; no other field can be too long.
            preconditionFailure("cannot encode a coordinator record: \(error)")
        }
    }

    /// Reads a value; nil is a tombstone.
    func readValue<T: Message>() throws(CodecError) -> T? {
        guard let value else { return nil }
        let result = value.withUnsafeBytes { buffer -> Result<T, CodecError> in
            var reader = ByteReader(buffer)
            do throws(CodecError) {
                let version = try CoordinatorFraming.readVersion(from: &reader)
                return .success(try T(from: &reader, version: version))
            } catch {
                return .failure(error)
            }
        }
        return try result.get()
    }
}
