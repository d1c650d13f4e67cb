/// The codecs of a batch, numbered as in the lowest three bits of its attributes.
public enum CompressionCodec: Int8, CaseIterable, Hashable, Sendable {
    /// Records as they are.
    case none = 0
    /// Small, and slow to write.
    case gzip = 1
    /// Quick; without levels.
    case snappy = 2
    /// Quick in both directions.
    case lz4 = 3
    /// Small for the time that it takes.
    case zstd = 4

    /// Kafka's name, as in `compression.type`.
    public var name: String {
        switch self {
        case .none: "none"
        case .gzip: "gzip"
        case .snappy: "snappy"
        case .lz4: "lz4"
        case .zstd: "zstd"
        }
    }

    /// The codec of that name; "uncompressed" is the topic setting's word for none.
    public init?(name: String) {
        guard let codec = Self.allCases.first(where: { $0.name == name }) else {
            guard name == "uncompressed" else { return nil }
            self = .none
            return
        }
        self = codec
    }

    /// Kafka's default level where the codec has levels (KIP-390).
    package var defaultLevel: Int32 {
        switch self {
        case .gzip: -1
        case .lz4: 9
        case .zstd: 3
        case .none, .snappy: 0
        }
    }
}
