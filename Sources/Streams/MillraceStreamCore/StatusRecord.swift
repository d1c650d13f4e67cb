internal import MillraceStreams

/// What stands in a job's topic `NAME.status`, as JSON on one line.
package protocol StatusRecord: Codable {}

extension StatusRecord {
    package var json: [UInt8] {
        get throws {
            let writer = JSONWriter()
            try writer.encode(self)
            return writer.withBytes { Array($0) }
        }
    }

    /// - Throws: if it is none.
    package static func read(_ bytes: [UInt8]) throws -> Self {
        try bytes.withUnsafeBufferPointer { try JSONReader().read(Self.self, from: $0) }
    }
}

extension Sequence {
    /// Adds up numbers of status records. Any process may have written them: with 128 bits no sum
    /// of them is too large.
    package func sum(of number: (Element) -> Int) -> Int {
        Int(clamping: reduce(Int128(0)) { $0 + Int128(number($1)) })
    }
}
