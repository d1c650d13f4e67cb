internal import MillraceBase
package import MillraceClientCore
internal import MillraceStreams

/// A position in a partition, as `--offset` and `--to` specify it.
package enum OffsetPosition: Equatable, Sendable {
    case earliest, latest
    /// The group's committed offset.
    case current
    case offset(Int64)
    /// A number of offsets before the end.
    case beforeEnd(Int64)
    /// A number of offsets after the committed offset, or before it if negative.
    case shift(Int64)
    /// The first record at or after a time, in milliseconds since 1970.
    case time(Int64)

    /// Reads `earliest`, `latest`, `123`, `-10`, `+10`, `current-10` or `@TIME`.
    package init(_ text: String) throws(OperationError) {
        switch text {
        case "earliest", "beginning": self = .earliest
        case "latest", "end": self = .latest
        case "current", "stored": self = .current
        default:
            if text.hasPrefix("@") {
                self = .time(try Self.milliseconds(at: String(text.dropFirst())))
            } else if text.hasPrefix("-"), let count = Self.number(text.dropFirst()) {
                self = .beforeEnd(count)
            } else if text.hasPrefix("+"), let count = Self.number(text.dropFirst()) {
                self = .shift(count)
            } else if text.hasPrefix("current-"), let count = Self.number(text.dropFirst(8)) {
                self = .shift(-count)
            } else if let offset = Int64(text), offset >= 0 {
                self = .offset(offset)
            } else {
                throw OperationError(
                    "\"\(text)\" is not a valid position; use earliest, latest, an offset, -N or "
                        + "@TIME"
                        + NearestName.hint(text, in: ["earliest", "latest"]), .invalid)
            }
        }
    }

    /// Parses digits without a sign.
    private static func number(_ text: Substring) -> Int64? {
        text.utf8.allSatisfy { (48...57).contains($0) } ? Int64(text) : nil
    }

    /// Milliseconds since 1970 from a number of them or a time in RFC 3339's form.
    package static func milliseconds(at text: String) throws(OperationError) -> Int64 {
        if let number = Int64(text), number >= 0 { return number }
        let time = Timestamp(rfc3339: text) ?? Timestamp(rfc3339: text + "T00:00")
        if let time, time.rawValue >= 0 { return time.rawValue }
        throw OperationError(
            "\"\(text)\" is not a valid time; use milliseconds since 1970, 2026-01-31, "
                + "2026-01-31T12:00:00Z or 2026-01-31T12:00:00.5+01:00", .invalid)
    }

    /// The offset of this position in one partition, limited to `start...end`.
    /// - Parameters:
    ///   - start: The partition's start offset.
    ///   - end: The partition's end offset.
    ///   - committed: The group's committed offset, if any.
    ///   - atTime: The result of ListOffsets for a `time` position.
    /// - Returns: The offset.
    package func offset(start: Int64, end: Int64, committed: Int64? = nil, atTime: Int64?) -> Int64
    {
        let offset: Int64 =
            switch self {
            case .earliest: start
            case .latest: end
            case .current: committed ?? start
            case .offset(let offset): offset
            case .beforeEnd(let count): end - min(count, end)
            case .shift(let count): Int64(clamping: Int128(committed ?? start) + Int128(count))
            case .time: atTime.flatMap { $0 < 0 ? nil : $0 } ?? end
            }
        return min(max(offset, start), end)
    }
}

/// `POSITION` or `@TIME:@TIME`.
package struct OffsetRange: Sendable {
    package var start: OffsetPosition
    /// Exclusive; nil for the end of the partition.
    package var end: OffsetPosition?

    init(from start: OffsetPosition) { self.start = start }

    package init(_ text: String) throws(OperationError) {
        if text.hasPrefix("@"), let colon = text.firstRange(of: ":@") {
            start = try OffsetPosition(String(text[..<colon.lowerBound]))
            end = try OffsetPosition("@" + text[colon.upperBound...])
        } else {
            start = try OffsetPosition(text)
        }
    }
}

extension ClusterOperations {
    /// Returns the offsets of a position in these partitions. `committed` holds a group's offsets,
    /// and `isolation` selects the end: the high watermark or the last stable offset.
    package func resolve(
        _ position: OffsetPosition, in partitions: [NamedPartition],
        committed: [NamedPartition: Int64] = [:], isolation: IsolationLevel = .readUncommitted
    ) async throws(OperationError) -> [NamedPartition: Int64] {
        let starts = try await offsets(partitions, at: .earliest)
        let ends = try await offsets(partitions, at: .latest, isolation: isolation)
        var times: [NamedPartition: Int64] = [:]
        if case .time(let time) = position {
            times = try await offsets(partitions, at: .time(Timestamp(time)))
        }
        var found: [NamedPartition: Int64] = [:]
        for (partition, end) in ends {
            found[partition] = position.offset(
                start: starts[partition] ?? 0, end: end, committed: committed[partition],
                atTime: times[partition])
        }
        return found
    }
}
