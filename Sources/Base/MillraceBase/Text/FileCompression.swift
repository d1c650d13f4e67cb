/// The compression of a text file that is read.
package enum FileCompression: CaseIterable, Sendable {
    case gzip, bzip2, zstd, lz4Frames
    /// These have no signature, so only the file's name shows them.
    case deflate, hadoopSnappy, hadoopLZ4

    /// The compression whose signature starts a file.
    package init?(head: [UInt8]) {
        guard let signed = Self.allCases.first(where: { $0.hasSignature(head) == true }) else {
            return nil
        }
        self = signed
    }

    /// The compression that a file's name promises.
    package init?(path: String) {
        let name = String(path.suffix(8)).lowercased()
        guard let named = Self.allCases.last(where: { name.hasSuffix($0.suffix) }) else {
            return nil
        }
        self = named
    }

    package var name: String {
        switch self {
        case .gzip: "gzip"
        case .bzip2: "bzip2"
        case .zstd: "zstd"
        case .deflate: "deflate"
        case .hadoopSnappy: "Snappy"
        case .lz4Frames, .hadoopLZ4: "LZ4"
        }
    }

    package var suffix: String {
        switch self {
        case .gzip: ".gz"
        case .bzip2: ".bz2"
        case .zstd: ".zst"
        case .deflate: ".deflate"
        case .hadoopSnappy: ".snappy"
        case .lz4Frames, .hadoopLZ4: ".lz4"
        }
    }

    /// Nil if the format has none.
    package func hasSignature(_ head: [UInt8]) -> Bool? {
        switch self {
        case .gzip: head.starts(with: [0x1F, 0x8B])
        case .bzip2:
            // The block size is followed by the mark of a block, or of the end.
            head.starts(with: "BZh".utf8)
                && (head.dropFirst(4).starts(with: "1AY&SY".utf8)
                    || head.dropFirst(4).starts(with: [0x17, 0x72, 0x45, 0x38, 0x50, 0x90]))
        case .zstd:
            // The program pzstd starts with a frame that is skipped.
            head.starts(with: [0x28, 0xB5, 0x2F, 0xFD])
                || head.starts(with: [0x50, 0x2A, 0x4D, 0x18])
        case .lz4Frames: head.starts(with: [0x04, 0x22, 0x4D, 0x18])
        case .deflate, .hadoopSnappy, .hadoopLZ4: nil
        }
    }
}
