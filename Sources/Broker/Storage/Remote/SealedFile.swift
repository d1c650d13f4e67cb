internal import MillraceBase
internal import MillraceRecords

/// The framing of tiered storage's small files: a CRC-32C of the rest, a version and the content.
enum SealedFile {
    static func encode(_ body: (inout ByteWriter) -> Void) -> [UInt8] {
        var writer = ByteWriter()
        writer.writeInteger(0 as UInt32)
        writer.writeInteger(1 as Int16)
        body(&writer)
        let checksum = writer.withBytes { crc32c(UnsafeRawBufferPointer(rebasing: $0[4...])) }
        writer.overwriteInteger(checksum, at: 0)
        return writer.array()
    }

    /// Returns nil if the bytes are damaged or have another version.
    static func decode<T>(_ bytes: [UInt8], _ body: (inout ByteReader) throws -> T) -> T? {
        try? bytes.withUnsafeBytes { bytes -> T? in
            var reader = ByteReader(bytes)
            let checksum = try reader.readUInt32()
            guard checksum == crc32c(UnsafeRawBufferPointer(rebasing: bytes[4...])),
                try reader.readInt16() == 1
            else { return nil }
            return try body(&reader)
        }
    }
}
