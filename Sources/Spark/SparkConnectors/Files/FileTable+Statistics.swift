internal import MillraceConnectors
internal import SQLConnectors
internal import SQLLanguage
internal import SQLValues

extension FileTable {
    /// Estimates the rows from the sizes of the files, and from a few of Parquet's footers.
    func statistics(of files: [ListedFile]) throws -> TableStatistics {
        guard options.format == .parquet, !files.isEmpty else {
            let bytes = files.reduce(0) { $0 + $1.estimatedBytes(as: options.format) }
            let valueBytes = options.format == .json ? 24 : 12
            return TableStatistics(
                rows: bytes / (valueBytes * max(fields.count, 1)), isRepeatable: false)
        }

        var result = TableStatistics(rows: 0, isRepeatable: true)
        var sampledBytes = 0.0
        // The first and the last file have the ends of a sorted key.
        for index in Set([0, files.count / 2, files.count - 1]) {
            let file = try ParquetFile(files[index].entry, in: files[index].store)
            let bounds = try ParquetFileReader.integerBounds(
                of: file, fields: fields, isCaseSensitive: options.isCaseSensitive)
            result.bounds.merge(bounds) {
                min($0.lowerBound, $1.lowerBound)...max($0.upperBound, $1.upperBound)
            }
            result.rows += file.rowGroups.reduce(0) { $0 + min($1.rows, 1 << 32) }
            sampledBytes += Double(file.entry.size)
        }

        let bytes = files.reduce(0) { $0 + Double($1.entry.size) }
        result.rows = Int(min(Double(result.rows) * bytes / max(sampledBytes, 1), 1e15))
        return result
    }
}
