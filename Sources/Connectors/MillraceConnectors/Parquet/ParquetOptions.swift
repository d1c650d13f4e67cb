/// How a file sink writes Parquet.
public struct ParquetOptions: Hashable, Sendable {
    /// A codec for pages.
    public enum Compression: Hashable, Sendable {
        case snappy, zstd, uncompressed
    }

    /// The codec.
    public var compression: Compression
    /// A row group ends when its rows have this many bytes as JSON. A writer keeps one encoded row
    /// group in memory.
    public var rowGroupBytes: Int

    /// Creates the options.
    public init(compression: Compression = .snappy, rowGroupBytes: Int = 16 << 20) {
        (self.compression, self.rowGroupBytes) = (compression, rowGroupBytes)
    }

    var problem: String? {
        (1024...1 << 30).contains(rowGroupBytes)
            ? nil : "rowGroupBytes must be from 1024 to \(1 << 30), not \(rowGroupBytes)"
    }
}
