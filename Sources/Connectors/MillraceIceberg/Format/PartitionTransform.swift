internal import MillraceBase
internal import MillraceStreams

/// A function from a column to a partition value.
enum PartitionTransform: Hashable, CustomStringConvertible {
    case plain(IcebergPartition.Transform)
    case bucket(Int)
    case truncate(Int)
    /// Always null. It takes the place of a field that was removed in format version 1.
    case void

    /// Parses the form in a table's metadata.
    init?(_ text: String) {
        let size = Int32(text.drop { $0 != "[" }.dropFirst().dropLast()).map { Int($0) } ?? 0
        var all: [Self] = size > 0 ? [.bucket(size), .truncate(size)] : [.void]
        if let plain = IcebergPartition.Transform(rawValue: text) { all = [.plain(plain)] }
        guard let found = all.first(where: { $0.description == text }) else { return nil }
        self = found
    }

    var description: String {
        switch self {
        case .plain(let transform): transform.rawValue
        case .bucket(let count): "bucket[\(count)]"
        case .truncate(let width): "truncate[\(width)]"
        case .void: "void"
        }
    }

    /// What Iceberg appends to a column's name to name the field.
    var suffix: String {
        switch self {
        case .bucket: "bucket"
        case .truncate: "trunc"
        default: description
        }
    }

    /// Without the parameters of `decimal` and `fixed`.
    var sourceTypes: [String] {
        let instants = ["timestamp", "timestamptz"]
        let ordered = ["int", "long", "decimal", "string", "binary"]
        let hashed = instants + ["date", "time"] + ordered + ["uuid", "fixed"]
        switch self {
        case .plain(.hour): return instants
        case .plain(.identity): return hashed + ["boolean"]
        case .plain: return instants + ["date"]
        case .bucket: return hashed
        case .truncate: return ordered
        case .void: return hashed + ["boolean", "float", "double"]
        }
    }

    func accepts(_ type: String) -> Bool {
        sourceTypes.contains(String(type.prefix(while: \.isLetter)))
    }

    func resultType(for source: String) -> String {
        switch self {
        case .plain(.identity), .truncate, .void: source
        case .plain(.day): "date"
        case .plain, .bucket: "int"
        }
    }
}

/// Applies a transform to the values of one type.
struct PartitionFunction {
    private enum Source { case int, date, decimal, string, bytes, other }

    private let transform: PartitionTransform
    private let source: Source

    init(_ transform: PartitionTransform, of type: String) {
        let sources: [Substring: Source] = [
            "int": .int, "date": .date, "decimal": .decimal, "string": .string, "binary": .bytes,
            "uuid": .bytes, "fixed": .bytes,
        ]
        self.transform = transform
        source = sources[type.prefix(while: \.isLetter)] ?? .other
    }

    /// Whether the result for a value is a `.text`.
    var givesText: Bool {
        switch transform {
        case .bucket, .void: false
        case .plain, .truncate: source == .string || source == .bytes
        }
    }

    func callAsFunction(_ value: RowReader.Value) -> PartitionValue {
        if case .void = transform { return .null }
        switch value {
        case .bool(let flag): return .bool(flag)
        case .int(let number):
            return source == .decimal ? apply(unscaled: .init(number)) : apply(number)
        case .string(let bytes), .text(let bytes):
            return source == .decimal ? apply(unscaled: Int128(signedBytes: bytes)) : apply(bytes)
        case .null, .uint, .double: return .null
        }
    }

    private func apply(_ number: Int64) -> PartitionValue {
        let days = source == .date ? number : floorDivide(number, 86_400_000_000)
        switch transform {
        case .plain(.identity), .void: return .integer(Int128(number))
        case .plain(.hour):
            return .integer(Int128(Int32(truncatingIfNeeded: floorDivide(number, 3_600_000_000))))
        case .plain(.day): return .integer(Int128(days))
        case .plain(let unit):
            let date = CivilDate(daysSince1970: days)
            let years = Int128(date.year) - 1970
            return .integer(unit == .year ? years : 12 * years + Int128(date.month) - 1)
        case .bucket(let count):
            return withUnsafeBytes(of: number.littleEndian) { Self.bucket(of: $0, count: count) }
        case .truncate(let width):
            // As in Java, the least values of a type wrap around.
            let start = number &- floorModulo(number, Int64(width))
            return .integer(
                source == .int ? Int128(Int32(truncatingIfNeeded: start)) : Int128(start))
        }
    }

    private func apply(unscaled number: Int128) -> PartitionValue {
        switch transform {
        case .bucket(let count):
            return number.signedBytes.withUnsafeBytes { Self.bucket(of: $0, count: count) }
        case .truncate(let width):
            let size = Int128(width)
            return .integer(number &- (number % size + size) % size)
        default: return .integer(number)
        }
    }

    private func apply(_ bytes: UnsafeBufferPointer<UInt8>) -> PartitionValue {
        var end = bytes.count
        switch transform {
        case .bucket(let count): return Self.bucket(of: .init(bytes), count: count)
        case .truncate(let width) where source == .string:
            let starts = bytes.indices.lazy.filter { bytes[$0] & 0xC0 != 0x80 }
            end = starts.dropFirst(width).first ?? end
        case .truncate(let width): end = min(width, end)
        default: break
        }
        let kept = Array(bytes[..<end])
        return .text(source == .string ? kept : Array(Base64.encode(kept).utf8))
    }

    /// The specification's hash is the 32-bit MurmurHash3 with the seed 0.
    private static func bucket(of bytes: UnsafeRawBufferPointer, count: Int) -> PartitionValue {
        .integer(Int128(Int(Murmur3.hash(bytes) & .max) % count))
    }
}
