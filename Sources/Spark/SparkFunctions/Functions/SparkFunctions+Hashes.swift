internal import MillraceBase
internal import MillraceStreams
internal import SQLValues

// Hash functions whose values equal Spark's.
extension SparkFunctions {
    static let hashes: [ScalarFunction] = [
        hashing("HASH", .int) { bytes, seed in
            Int64(
                Int32(bitPattern: Murmur3.sparkHash(bytes, seed: UInt32(truncatingIfNeeded: seed))))
        },
        hashing("XXHASH64", .bigint, SparkHasher.xxHash64),
        .spark("CRC32", of: [.bytes], gives: .bigint, traits: .neverFails) { _ in
            let table = (0..<256).map { (byte: UInt32) -> UInt32 in
                (0..<8).reduce(byte) { sum, _ in sum >> 1 ^ (sum & 1 == 1 ? 0xEDB8_8320 : 0) }
            }
            return { call in
                var sum = UInt32.max
                for byte in call.text(0) { sum = sum >> 8 ^ table[Int(UInt8(sum & 255) ^ byte)] }
                call.set(integer: Int64(~sum))
            }
        },
    ]

    /// The hash of each value that is not NULL is the seed for the next.
    private static func hashing(
        _ name: String, _ type: SQLType, _ hash: @escaping @Sendable (Bytes, Int64) -> Int64
    ) -> ScalarFunction {
        let kernel = Kernel(name, traits: [.acceptsNull, .neverFails]) { site in
            let types = site.operands.map(\.type)
            let encoded = ValueWriter()
            let hasher = SparkHasher(hash)
            let isText = types.map { $0 == .string || $0 == .bytes }
            return { call in
                var sum: Int64 = 42
                for index in types.indices where !call.isNull(index) {
                    if isText[index] {
                        sum = hash(call.text(index), sum)
                        continue
                    }

                    call.append(index, types[index].storage, to: encoded.reset())
                    var reader = ValueReader(encoded.bytes)
                    hasher.add(&reader, types[index], to: &sum)
                }
                call.set(integer: sum)
            }
        }
        return .spark(name) { call throws(ScriptError) in
            try call.expect(1...SQLLimits.columns)
            if let index = call.operands.firstIndex(where: \.type.containsMap) {
                throw call.mismatch(index, "a value without a map")
            }
            return kernel.call(call.operands, type)
        }
    }
}

/// Hashes encoded values as Spark does. The hash of each part is the seed for the next.
struct SparkHasher {
    static let xxHash64: @Sendable (Bytes, Int64) -> Int64 = { bytes, seed in
        Int64(bitPattern: XXH64.hash(.init(bytes), seed: UInt64(bitPattern: seed)))
    }

    private let hash: (Bytes, Int64) -> Int64
    private let input = ValueWriter()

    init(_ hash: @escaping (Bytes, Int64) -> Int64) { self.hash = hash }

    func add(_ reader: inout ValueReader, _ type: SQLType, to sum: inout Int64) {
        guard type.storage == .bytes else {
            if input.reset().append(hashed: reader.value(type), type) {
                sum = hash(input.bytes, sum)
            }
            return
        }
        guard let content = reader.bytes() else { return }
        guard type.isNested else { return sum = hash(content, sum) }
        var parts = ValueReader(content)
        var index = 0
        let children = type.children
        while !parts.isAtEnd {
            add(&parts, children[index % children.count], to: &sum)
            index += 1
        }
    }
}

extension ValueWriter {
    /// Appends the bytes that Spark hashes for a number; returns false for NULL.
    fileprivate func append(hashed value: SQLValue, _ type: SQLType) -> Bool {
        switch (value, type) {
        case (.integer(let number), .bigint), (.integer(let number), .timestamp),
            (.integer(let number), .timestampLTZ), (.integer(let number), .dayTimeInterval):
            append(fixed: number)
        case (.integer(let number), _): append(fixed: Int32(truncatingIfNeeded: number))
        // Adding zero turns a negative zero into zero.
        case (.real(let number), .float): append(fixed: Float(number + 0))
        case (.real(let number), _): append(fixed: number + 0)
        case (.decimal(let number), .decimal(...18, _)):
            append(fixed: Int64(truncatingIfNeeded: number))
        case (.decimal(let number), _):
            let bits = 128 - (number < 0 ? ~number : number).leadingZeroBitCount
            for index in (0...bits / 8).reversed() {
                append(byte: UInt8(truncatingIfNeeded: number >> (8 * index)))
            }
        default: return false
        }
        return true
    }
}
