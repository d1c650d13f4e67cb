internal import MillraceBase

/// Frames encoded records as an Avro object container file: the header, then any number of blocks.
package struct AvroBlockWriter: Sendable {
    package let header: [UInt8]
    private let codec: AvroCodec
    private let level: Int32?
    private let marker: [UInt8]

    package init(
        schema: String, codec: AvroCodec, level: Int32? = nil, metadata: [String: String] = [:]
    ) {
        self.codec = codec
        self.level = level
        marker = (0..<AvroBlockReader.markerBytes).map { _ in UInt8.random(in: 0...255) }

        let entries = metadata.merging(["avro.schema": schema, "avro.codec": codec.rawValue]) { $1 }
        var out = ByteWriter()
        out.writeBytes(AvroBlockReader.magic)
        out.writeVarlong(Int64(entries.count))
        for text in entries.sorted(by: <).flatMap({ [$0.key, $0.value] }) {
            out.writeVarlong(Int64(text.utf8.count))
            out.writeText(text)
        }
        out.writeBytes([0] + marker)
        header = out.array()
    }

    /// - Returns: no bytes if there are no records.
    package func block(_ records: [UInt8], count: Int) throws -> [UInt8] {
        guard count > 0 else { return [] }
        let stored = try codec.compress(records, level: level)

        var out = ByteWriter()
        out.writeVarlong(Int64(count))
        out.writeVarlong(Int64(stored.count))
        out.writeBytes(stored)
        out.writeBytes(marker)
        return out.array()
    }
}
