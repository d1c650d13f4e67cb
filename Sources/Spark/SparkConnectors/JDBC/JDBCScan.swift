internal import MillraceBase
internal import MillraceStreamCore
internal import MillraceStreams
internal import SQLEngine
internal import SQLValues
internal import SparkRuntime
internal import SparkWire

/// Reads a database with one statement, or with one connection for each split.
final class JDBCScan: Scan {
    /// Returns the next row, or nil at the end.
    typealias Rows = () throws -> [SQLValue]?

    private struct Split: StatusRecord { var part: String }

    /// As in `JDBCQuery`; nil for those of the query.
    private let parts: [String]?
    private let columnCount: Int
    private let divide: () throws -> (shared: [UInt8], parts: [String])?
    private let start: ([String]?) throws -> Rows
    private var reader: ValueRowReader?

    init(
        parts: [String]? = nil, columnCount: Int,
        divide: @escaping () throws -> (shared: [UInt8], parts: [String])?,
        start: @escaping ([String]?) throws -> Rows
    ) {
        self.parts = parts
        self.columnCount = columnCount
        self.divide = divide
        self.start = start
    }

    func read(into output: BatchBuilder) throws -> Bool {
        if reader == nil {
            reader = ValueRowReader(columns: (0..<columnCount).map { [$0] }, next: try start(parts))
        }
        return try reader?.read(into: output) ?? false
    }

    /// The program has asked for these parts, so each counts as large.
    func plan(_ sizes: SplitSizes) throws -> ScanPlan? {
        guard let (shared, parts) = try divide() else { return nil }
        return ScanPlan(
            shared: shared,
            splits: try parts.map {
                ScanPlan.Split(try Split(part: $0).json, byteCount: sizes.most)
            })
    }

    func reader(of split: [UInt8]) throws -> any SparkRuntime.RowReader {
        JDBCScan(
            parts: [try Split.read(split).part], columnCount: columnCount, divide: { nil },
            start: start)
    }
}

extension ConnectorOptions {
    /// The WHERE clauses of `partitionColumn`. Each row satisfies one, whatever the bounds.
    /// - Returns: nil unless the options divide one of the fields.
    func jdbcRanges(of fields: [SQLField]) -> [String]? {
        let name = self["partitionColumn"]?.filter { $0 != "\"" }.lowercased()
        let matches = fields.filter { $0.name.lowercased() == name }
        guard matches.count == 1, let count = self["numPartitions"].flatMap({ Int($0) }),
            count > 1, let lower = self["lowerBound"], let upper = self["upperBound"],
            let cuts = Self.cuts(of: matches[0].type, lower, upper, count: min(count, 10_000)),
            let first = cuts.first, let last = cuts.last
        else { return nil }

        let column = TableLayout.quoted(matches[0].name)
        let inner = zip(cuts, cuts.dropFirst()).map { "\(column) >= \($0) AND \(column) < \($1)" }
        return (["\(column) < \(first) OR \(column) IS NULL"] + inner + ["\(column) >= \(last)"])
            .map { " WHERE \($0)" }
    }

    /// Literals in ascending order. Times are cut at whole days, which no time zone reorders.
    private static func cuts(of type: SQLType, _ lower: String, _ upper: String, count: Int)
        -> [String]?
    {
        let isTime = type == .date || type.isTimestamp
        func number(_ text: String) -> Int128? {
            guard isTime else { return type.isNumeric ? Int64(text).map { Int128($0) } : nil }
            guard let date = text.prefixMatch(of: /([1-9][0-9]{3})-([0-9]{1,2})-([0-9]{1,2})/),
                let year = Int64(date.1), let month = Int64(date.2), let day = Int64(date.3),
                (1...12).contains(month)
            else { return nil }
            return Int128(CivilDate(year: year, month: month, day: day).daysSince1970)
        }
        guard let start = number(lower), let end = number(upper), start < end else { return nil }

        let points = (1..<count).map { Int64(start + (end - start) * Int128($0) / Int128(count)) }
        return Set(points).sorted().map { point in
            isTime ? "'\(ValueText.string { ValueText.write(date: point, to: $0) })'" : "\(point)"
        }
    }
}
