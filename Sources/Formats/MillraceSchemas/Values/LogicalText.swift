internal import MillraceBase
internal import MillraceFormats

/// The text forms of times, decimals and UUIDs.
enum LogicalText {
    private static func unitsPerSecond(_ scalar: WireSchema.Scalar) -> Int64 {
        scalar.scale == 3 ? 1000 : scalar.scale == 6 ? 1_000_000 : 1_000_000_000
    }

    /// - Returns: nil for a plain number, and for a time outside the years 0000 to 9999.
    static func time(_ datum: Datum, _ scalar: WireSchema.Scalar) -> String? {
        guard scalar.logical != .none else { return nil }
        let units = unitsPerSecond(scalar)
        let seconds = floorDivide(datum.word, units)
        let days = scalar.logical == .date ? datum.word : floorDivide(seconds, 86_400)
        guard (-719_528...2_932_896).contains(days) else { return nil }
        let date = CivilDate(daysSince1970: days).text
        if scalar.logical == .date { return date }
        var time = CivilDate.clockText(seconds: floorModulo(seconds, 86_400))
        let nanos = floorModulo(datum.word, units) * (1_000_000_000 / units) + Int64(datum.extra)
        if nanos > 0 {
            time +=
                "." + nanos.padded(9).prefix(nanos % 1000 > 0 ? 9 : nanos % 1_000_000 > 0 ? 6 : 3)
        }
        if scalar.logical == .time { return days == 0 ? time : nil }
        return "\(date)T\(time)\(scalar.logical == .timestamp ? "Z" : "")"
    }

    /// Parses a date, a time of day or a timestamp.
    static func time(_ text: UnsafeBufferPointer<UInt8>, _ logical: WireSchema.Logical)
        -> RFC3339Time?
    {
        guard logical == .date || logical == .time else { return RFC3339Time(text) }
        let whole =
            logical == .date ? Array(text) + "T00:00".utf8 : Array("1970-01-01T".utf8) + text
        let time = whole.withUnsafeBufferPointer { RFC3339Time($0) }
        return time.flatMap { logical == .date || (0..<86_400).contains($0.seconds) ? $0 : nil }
    }

    /// A time in the unit of its type, rounded down; nil if it does not fit.
    static func number(_ time: RFC3339Time, _ scalar: WireSchema.Scalar) -> Int64? {
        guard scalar.logical != .date else { return time.seconds / 86_400 }
        let units = unitsPerSecond(scalar)
        return Int64(
            exactly: Int128(time.seconds) * Int128(units)
                + Int128(time.nanoseconds * units / 1_000_000_000))
    }

    static func decimal(_ datum: Datum) throws(SchemaError) -> String {
        guard let value = datum.unscaled else {
            throw SchemaError("the decimal has more than 38 digits")
        }
        let scale = Int(datum.extra)
        return scale >= 0 ? value.decimalText(scale: scale) : "\(value)e\(-scale)"
    }

    /// Parses a number exactly.
    /// - Parameter scale: nil keeps the scale of the text.
    /// - Returns: nil if the text is no number, or digits would be lost.
    static func decimal(_ text: String, scale wanted: Int?) -> (unscaled: Int128, scale: Int)? {
        let halves = text.lowercased().split(separator: "e", omittingEmptySubsequences: false)
        let parts = halves[0].split(separator: ".", omittingEmptySubsequences: false)
        guard halves.count <= 2, parts.count <= 2, var value = Int128(parts.joined()),
            let exponent = halves.count == 2 ? Int8(halves[1]) : 0
        else { return nil }
        var scale = (parts.count == 2 ? parts[1].utf8.count : 0) - Int(exponent)
        while scale > wanted ?? 1000 {
            guard value % 10 == 0 else { return nil }
            value = value / 10
            scale = scale - 1
        }
        while scale < wanted ?? 0 {
            guard value.magnitude <= Int128.max.magnitude / 10 else { return nil }
            value = value * 10
            scale = scale + 1
        }
        return (value, scale)
    }

    /// The shortest big-endian form of a signed number.
    static func bytes(of value: Int128) -> [UInt8] {
        let count = (128 - (value < 0 ? ~value : value).leadingZeroBitCount) / 8 + 1
        return (0..<count).reversed().map { UInt8(truncatingIfNeeded: value >> (8 * $0)) }
    }

    static func uuid(_ bytes: some Sequence<UInt8>) -> String {
        bytes.enumerated().map {
            ([4, 6, 8, 10].contains($0) ? "-" : "") + ($1 < 16 ? "0" : "") + String($1, radix: 16)
        }.joined()
    }

    static func bytes(ofUUID text: String) -> [UInt8]? {
        let digits = text.filter { $0 != "-" }
        guard digits.count == 32, let value = UInt128(digits, radix: 16) else { return nil }
        return withUnsafeBytes(of: value.bigEndian) { Array($0) }
    }
}
