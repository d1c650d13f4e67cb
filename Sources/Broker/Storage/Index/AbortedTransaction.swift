package import MillraceBase

/// An aborted transaction, as a `.txnindex` tells it (KIP-98).
package struct AbortedTransaction: Hashable, Sendable {
    package static let size = 34
    package var producerID: Int64
    package var firstOffset: Offset
    /// Of its marker.
    package var lastOffset: Offset
    package var lastStableOffset: Offset

    package init(
        producerID: Int64, firstOffset: Offset, lastOffset: Offset, lastStableOffset: Offset
    ) {
        self.producerID = producerID
        self.firstOffset = firstOffset
        self.lastOffset = lastOffset
        self.lastStableOffset = lastStableOffset
    }

    init(_ bytes: UnsafeRawBufferPointer) {
        func field(_ index: Int) -> Int64 {
            Int64(bigEndian: bytes.loadUnaligned(fromByteOffset: 2 + 8 * index, as: Int64.self))
        }
        producerID = field(0)
        (firstOffset, lastOffset) = (Offset(field(1)), Offset(field(2)))
        lastStableOffset = Offset(field(3))
    }

    /// All entries of an index file.
    static func all(in bytes: [UInt8]) -> [AbortedTransaction] {
        bytes.withUnsafeBytes { bytes in
            stride(from: 0, through: bytes.count - size, by: size).map {
                AbortedTransaction(UnsafeRawBufferPointer(rebasing: bytes[$0..<$0 + size]))
            }
        }
    }

    /// Its entry in an index file.
    var bytes: [UInt8] {
        var bytes: [UInt8] = [0, 0]
        let fields = [
            producerID, firstOffset.rawValue, lastOffset.rawValue, lastStableOffset.rawValue,
        ]
        for field in fields {
            withUnsafeBytes(of: field.bigEndian) { bytes.append(contentsOf: $0) }
        }
        return bytes
    }
}
