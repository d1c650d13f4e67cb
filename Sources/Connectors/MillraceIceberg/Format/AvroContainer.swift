package import MillraceBase
internal import MillraceConnectors
internal import MillraceSchemas
internal import MillraceStreams

/// The Avro files of a table. Records are JSON with times as numbers, and bytes in base64.
package enum AvroContainer {
    static func encode(_ records: [JSONTree], schema: JSONTree, metadata: [String: String]) throws
        -> [UInt8]
    {
        let encoder = WireEncoder(try withoutLogicalTypes(schema.serialized))
        var block: [UInt8] = []
        for record in records {
            try record.bytes.withUnsafeBufferPointer { try encoder.encode($0, to: &block) }
        }

        let file = AvroBlockWriter(schema: schema.serialized, codec: .null, metadata: metadata)
        return try file.header + file.block(block, count: records.count)
    }

    package static func decode(_ bytes: [UInt8], name: String) throws -> [JSONTree] {
        do { return try records(in: AvroBlockReader(bytes)) } catch let error as BadFile {
            // Its advice is for the files of a source.
            throw damage("cannot read \(name): \(error.text.prefix { $0 != ";" })")
        } catch {
            throw damage("cannot read \(name): \(error)")
        }
    }

    private static func records(in file: AvroBlockReader) throws -> [JSONTree] {
        // A block is the only part of an array.
        let decoder = WireDecoder(
            try withoutLogicalTypes(#"{"type":"array","items":\#(file.schema)}"#))
        var records: [JSONTree] = []
        while let block = try file.next() {
            var array = ByteWriter()
            array.writeVarlong(Int64(block.count))
            array.writeBytes(try file.codec.decompress(block.stored))
            if block.count != 0 { array.writeVarlong(0) }

            var printer = DatumPrinter()
            try array.withBytes {
                try printer.print(
                    in: decoder.decode($0.assumingMemoryBound(to: UInt8.self)), of: decoder)
            }
            records += try JSONTree(document: printer.bytes, "a block").elements ?? []
        }
        return records
    }

    private static func withoutLogicalTypes(_ schema: String) throws -> WireSchema {
        var text = schema.replacing(#""logicalType":"#, with: #""ignored":"#)
        // The bytes of a decimal change when its precision is raised.
        for value in [#""decimal""#, #" "decimal""#] {
            text.replace(#""ignored":"# + value, with: #""logicalType":"# + value)
        }
        return try WireSchema(avro: text)
    }
}
