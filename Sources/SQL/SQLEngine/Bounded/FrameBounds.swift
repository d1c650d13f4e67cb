internal import SQLValues

/// The partition, the peers and the frame of the current row of `SortedPages`. All bounds only move
/// forward, and are searched only as far as a call needs them.
final class FrameBounds {
    /// Further from 0 than any position with any offset.
    private static var nullPosition: Int128 { .max }

    private(set) var current = 0
    private(set) var partitionStart = 0
    private(set) var peerStart = 0
    private(set) var denseRank: Int64 = 0
    /// The frame's rows, as of the last `moveFrame`.
    private(set) var rows = 0..<0

    private let frame: OverSpec.Frame
    /// The column that the offsets of a RANGE frame measure.
    private let rangeKey: SortKey?
    private let rangeType: SQLType
    /// Converts that column to ascending positions in the unit of the offsets.
    private let rangeFactor: Int64
    /// The rows before these are known to be in the partition, or among the peers.
    private var scannedInPartition = 0
    private var scannedPeers = 0
    private let partitionCursor: PageCursor
    private let peerCursor: PageCursor
    private let originCursor: PageCursor
    private let startCursor: PageCursor
    private let endCursor: PageCursor

    init(_ spec: OverSpec, types: [SQLType], pages: SortedPages) {
        frame = spec.frame
        rangeKey = spec.order.first.flatMap { types[$0.column].storage != .bytes ? $0 : nil }
        rangeType = rangeKey.map { types[$0.column] } ?? .null
        let unit = rangeType == .date ? Civil.microsPerDay : 1
        rangeFactor = rangeKey?.isDescending == true ? -unit : unit

        partitionCursor = PageCursor(pages)
        peerCursor = PageCursor(pages)
        originCursor = PageCursor(pages)
        startCursor = PageCursor(pages)
        endCursor = PageCursor(pages)
    }

    /// The first row that `moveFrame` or an aggregate can still read.
    var firstNeededRow: Int { frame.start == nil ? rows.upperBound : rows.lowerBound }

    /// Call it for each row in order.
    func advance(to row: Int, _ boundary: RowBoundary) {
        current = row
        scannedInPartition = max(scannedInPartition, row + 1)
        scannedPeers = max(scannedPeers, row + 1)
        if boundary == .partition {
            partitionStart = row
            denseRank = 0
            rows = row..<row
        }
        if boundary != .nothing {
            peerStart = row
            denseRank += 1
        }
    }

    /// The row after the partition, or `limit` if that is lower.
    func partitionEnd(limit: Int = .max) -> Int {
        while scannedInPartition < limit,
            partitionCursor.boundary(at: scannedInPartition) != .partition
        {
            scannedInPartition += 1
        }
        return min(scannedInPartition, limit)
    }

    /// The row after the current row's peers.
    func peerEnd() -> Int {
        while peerCursor.boundary(at: scannedPeers) == .nothing { scannedPeers += 1 }
        return scannedPeers
    }

    /// The number of the row at a distance from the current one. It may be outside the partition.
    func row(at offset: Int64) -> Int { current + Int(min(max(offset, -1 << 60), 1 << 60)) }

    func moveFrame() {
        let end = max(frameEnd(), rows.upperBound)
        rows = min(max(frameStart(before: end), rows.lowerBound), end)..<end
    }

    private func frameEnd() -> Int {
        guard let offset = frame.end else { return partitionEnd() }
        guard frame.isRange else { return partitionEnd(limit: row(at: offset) + 1) }
        guard let last = position(at: offset) else { return peerEnd() }

        var end = rows.upperBound
        while end < partitionEnd(limit: end + 1), position(of: end, endCursor) <= last { end += 1 }
        return end
    }

    private func frameStart(before end: Int) -> Int {
        guard let offset = frame.start else { return partitionStart }
        guard frame.isRange else { return row(at: offset) }
        guard let first = position(at: offset) else { return peerStart }

        var start = rows.lowerBound
        while start < end, position(of: start, startCursor) < first { start += 1 }
        return start
    }

    /// - Returns: nil if the bound is that of the peers, as it is for a NULL.
    private func position(at offset: Int64) -> Int128? {
        guard offset != 0 else { return nil }

        let origin = position(of: current, originCursor)
        guard origin.magnitude < Self.nullPosition.magnitude else { return nil }

        switch rangeType.storage {
        case .real:
            let start = OverSpec.Frame.fraction(offset: Int64(origin))
            let distance = OverSpec.Frame.fraction(offset: offset)
            guard !start.isNaN else { return origin }
            return Self.position(
                rangeType == .float ? Double(Float(start) + Float(distance)) : start + distance)
        case .decimal:
            let farthest = Int128(offset.signum()) * (Self.nullPosition - 1)
            let distance = OverSpec.Frame.fraction(offset: offset)
            guard let digits = Decimals.from(distance, scale: rangeType.scale),
                case (let sum, false) = origin.addingReportingOverflow(digits)
            else { return farthest }
            return sum
        default: return origin + Int128(offset)
        }
    }

    /// Has the order of the numbers, in which NaN is the highest.
    private static func position(_ number: Double) -> Int128 {
        let size = Int128(OverSpec.Frame.offset(fraction: number.isNaN ? .nan : number))
        return number < 0 ? -size : size
    }

    private func position(of row: Int, _ cursor: PageCursor) -> Int128 {
        guard let rangeKey, let page = cursor.page(of: row) else { return 0 }

        let column = page.columns[rangeKey.column]
        guard !column.nulls[row - page.first] else {
            return rangeKey.nullsFirst ? -Self.nullPosition : Self.nullPosition
        }
        let value =
            switch column.storage {
            case .real: Self.position(column.reals[row - page.first])
            case .decimal: column.decimals[row - page.first]
            default: Int128(column.integers[row - page.first])
            }
        return value &* Int128(rangeFactor)
    }
}
