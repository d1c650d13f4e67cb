package import MillraceConnectors
internal import MillraceStreams
internal import SQLEngine
package import SQLLanguage

/// Selects the row groups of a Parquet file by their statistics.
struct RowGroupFilter {
    /// A stored column whose values keep their order in the declared type.
    private struct Source {
        let field: ParquetField
        let type: SQLType
        let conversion: ParquetConversion
    }

    private let file: ParquetFile
    private let filter: StoreFilter
    private var sources: [[Int]: Source] = [:]

    /// - Parameter filters: On the binder's table. Directories decide its partition columns.
    init(_ filters: [StoreFilter], _ binder: ParquetBinder) {
        file = binder.file
        filter = StoreFilter.and(filters).withoutNullSafeTests
        for path in Set(filter.tests.map(\.path))
        where !binder.table.partitionColumns.contains(path[0]) {
            sources[path] = Self.source(at: path, binder)
        }
    }

    func mayMatch(group: Int) -> Bool {
        let summaries = sources.mapValues { summary(of: $0, in: group) }
        func mayHold(_ filter: StoreFilter) -> Bool {
            switch filter {
            case .and(let parts): parts.allSatisfy(mayHold)
            case .or(let parts): parts.contains(where: mayHold)
            case .test(let test): summaries[test.path]?.mayMatch(test) ?? true
            }
        }
        return summaries.isEmpty || mayHold(filter)
    }

    /// The range of each column that has integer storage, in some of the row groups.
    static func integerBounds(_ binder: ParquetBinder) -> [Int: ClosedRange<Int64>] {
        let all = binder.file.rowGroups.indices
        let groups = Array(stride(from: 0, to: all.count, by: all.count / 8 + 1)) + all.suffix(1)
        let columns = binder.table.columns
        var result: [Int: ClosedRange<Int64>] = [:]
        for index in columns.indices.filter({ columns[$0].type.storage == .integer }).prefix(64) {
            guard let source = source(at: [index], binder) else { continue }
            let values = groups.compactMap { binder.file.statistics(of: source.field, inGroup: $0) }
                .flatMap { [$0.minimum, $0.maximum] }.compactMap { value($0, source)?.integerValue }
            if let low = values.min(), let high = values.max() { result[index] = low...high }
        }
        return result
    }

    private static func source(at path: [Int], _ binder: ParquetBinder) -> Source? {
        var type = SQLType.row(binder.table.columns)
        var field: ParquetField?
        for index in path {
            guard case .row(let declared) = type else { return nil }
            let level = binder.level(declared, among: field?.children ?? binder.file.fields, in: "")
            guard let found = try? binder.find(index, in: level) else { return nil }
            field = found
            type = declared[index].type
        }
        guard let field,
            let conversion = ParquetConversion(from: field.column, to: type, in: binder.dialect)
        else { return nil }

        let keepsOrder =
            switch conversion {
            case .integer, .bytes, .text: true
            case .exact(let scale): type.storage == .decimal && type.scale == scale
            case .real: type == .double || field.column.type == .float
            case .time(_, _, let changesZone): !changesZone || binder.zone.name == "UTC"
            case .wholeReal, .uuid, .parsed, .printed, .ignored: false
            }
        return keepsOrder ? Source(field: field, type: type, conversion: conversion) : nil
    }

    private func summary(of source: Source, in group: Int) -> ValueSummary {
        guard let stored = file.statistics(of: source.field, inGroup: group) else {
            return ValueSummary()
        }
        var summary = ValueSummary(
            mayHaveNull: stored.mayHaveNull, mayHaveValue: stored.mayHaveValue,
            mayHaveNaN: stored.mayHaveNaN)
        if let low = Self.value(stored.minimum, source),
            let high = Self.value(stored.maximum, source), !high.isBelow(low)
        {
            summary.bounds = (low, high)
        }
        return summary
    }

    /// Converts a bound as `ParquetLeaf` converts values; nil if it does not fit the type, or
    /// is so ancient that its meaning depends on the rebase mode.
    private static func value(_ bound: ParquetStatistics.Bound?, _ source: Source) -> SQLValue? {
        let type = source.type
        switch (bound, source.conversion) {
        case (.bytes(let bytes), .bytes), (.bytes(let bytes), .text): return .bytes(bytes)
        case (.real(let number), .real): return .real(number)
        case (.exact(let number), .exact):
            let limit = Decimals.power((type.digits?.whole ?? 0) + type.scale)
            return number.magnitude < limit.magnitude ? .decimal(number) : nil
        case (.exact(let wide), .integer(let range)):
            guard let number = Int64(exactly: wide), range.contains(number) else { return nil }
            return type != .date || number >= CalendarRebase.firstDay ? .integer(number) : nil
        case (.exact(var wide), .time(let unit, let range, _)):
            if unit == .milliseconds { wide *= 1000 }
            if unit == .nanoseconds { wide = wide / 1000 - (wide % 1000 < 0 ? 1 : 0) }
            guard let micros = Int64(exactly: wide), range.contains(micros),
                micros >= CalendarRebase.firstInstant
            else { return nil }
            return .integer(Civil.truncate(micros, precision: min(type.timePrecision, 6)))
        default: return nil
        }
    }
}

extension ParquetFileReader {
    /// Estimates the lowest and the highest value of columns, by their index in `fields`.
    package static func integerBounds(
        of file: ParquetFile, fields: [SQLField], isCaseSensitive: Bool
    ) throws -> [Int: ClosedRange<Int64>] {
        let table = TableDefinition(name: Identifier("file"), columns: fields)
        return RowGroupFilter.integerBounds(
            try binder(file, table, isCaseSensitive: isCaseSensitive) { _ in })
    }

    /// The row groups in which a row can satisfy all filters.
    /// - Parameter partitionColumns: The indices of the `fields` that are not read from the file.
    package static func groups(
        of file: ParquetFile, matching filters: [StoreFilter], fields: [SQLField],
        partitionColumns: [Int], isCaseSensitive: Bool
    ) throws -> [Int] {
        let all = file.rowGroups.indices.filter { file.rowGroups[$0].rows > 0 }
        guard !filters.isEmpty else { return all }

        var table = TableDefinition(name: Identifier("file"), columns: fields)
        table.partitionColumns = partitionColumns
        let binder = try binder(file, table, isCaseSensitive: isCaseSensitive) { _ in }
        return all.filter(RowGroupFilter(filters, binder).mayMatch)
    }
}
