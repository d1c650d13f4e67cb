internal import MillraceStreams
internal import SQLEngine
internal import SQLValues
internal import SparkRuntime
internal import SparkWire

/// Refuses the stored values that Spark's rebase mode LEGACY converts to or from the Julian
/// calendar. Later values are the same in all modes.
struct LegacyCalendar {
    /// 1582-10-15, in days since 1970.
    private static let firstDay: Int64 = -141_427
    /// 1900-01-01T00:00:00Z, in microseconds since 1970.
    private static let firstInstant: Int64 = -2_208_988_800_000_000

    private let types: [SQLType]
    private let advice: String

    /// Nil unless the mode is LEGACY and a column has dates or timestamps.
    /// - Parameter isMarked: Whether the file itself selects that mode.
    init?(_ types: [SQLType], options: FileOptions, isRead: Bool, isMarked: Bool = false) {
        let names = ["datetimerebasemode", "int96rebasemode"].map { isRead ? $0 : $0 + "inwrite" }
        guard isMarked || names.contains(where: { options[$0]?.lowercased() == "legacy" }),
            types.contains(where: Self.isAffected)
        else { return nil }
        self.types = types
        advice =
            isMarked
            ? "write the file again with Spark 3 or later, in the rebase mode CORRECTED"
            : "set datetimeRebaseMode and int96RebaseMode, or their settings, to CORRECTED"
    }

    private static func isAffected(_ type: SQLType) -> Bool {
        type == .date || type.isInstant || type.children.contains(where: isAffected)
    }

    /// - Parameter row: The values in `ValueWriter`'s encoding.
    func check(row: Bytes) throws(SparkError) {
        var reader = ValueReader(row)
        for type in types { try check(reader.value(type), type) }
    }

    func check(_ columns: [Column], count: Int) throws(SparkError) {
        for column in columns where Self.isAffected(column.type) {
            for row in 0..<count { try check(column[row], column.type) }
        }
    }

    private func check(_ value: SQLValue, _ type: SQLType) throws(SparkError) {
        if case .list(let parts) = value {
            let types = type.children
            for (index, part) in parts.enumerated() { try check(part, types[index % types.count]) }
        }
        let first = type == .date ? Self.firstDay : type.isInstant ? Self.firstInstant : .min
        guard let number = value.integerValue, number < first else { return }
        throw .unsupported(
            "dates before 1582-10-15 and timestamps before 1900 with the rebase mode LEGACY",
            instead: advice)
    }
}
