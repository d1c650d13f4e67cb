package import MillraceStreams
package import SQLValues

/// Converts between the proleptic Gregorian calendar and the files of Spark's rebase mode LEGACY,
/// so that a value keeps its local date and time.
///
/// Such a file has Julian dates before 1582-10-15. Its times before 1900 have the zone's present
/// standard offset instead of the offset of their day.
package struct CalendarRebase: Sendable {
    /// 1582-10-15, in days since 1970. Later dates are the same in all modes.
    package static let firstDay: Int64 = -141_427
    /// 1900-01-01T00:00:00Z, in microseconds since 1970.
    package static let firstInstant: Int64 = -2_208_988_800_000_000
    /// The keys of a file's metadata start with this.
    package static let keyPrefix = "org.apache.spark."
    /// Julian 0000-03-01, in days since 1970.
    private static let julianOrigin: Int64 = -719_470

    /// Nil in the mode EXCEPTION, which refuses the values that the modes read differently.
    private let zone: ZoneRules?
    /// In microseconds.
    private let standardOffset: Int64

    package init(zone: ZoneRules?) {
        self.zone = zone
        let offsets = [1, 7].map {
            zone?.offset(at: Civil.days(year: 2036, month: $0, day: 1) * 86_400_000) ?? 0
        }
        standardOffset = min(offsets[0], offsets[1]) * 1000
    }

    /// Nil if the values of a file need no conversion.
    /// - Parameters:
    ///   - mode: applies to a file that does not name its version of Spark.
    ///   - zone: applies to a file that does not name one.
    package static func reading(
        _ metadata: [String: String], isINT96: Bool = false, mode: String?, zone: ZoneRules
    ) -> CalendarRebase? {
        guard let version = metadata[keyPrefix + "version"] else {
            let mode = mode?.lowercased()
            guard mode == "legacy" || mode == "exception" else { return nil }
            return CalendarRebase(zone: mode == "legacy" ? zone : nil)
        }
        let (first, key) = isINT96 ? ("3.1.0", "legacyINT96") : ("3.0.0", "legacyDateTime")
        guard version < first || metadata[keyPrefix + key] != nil else { return nil }
        let named = metadata[keyPrefix + "timeZone"].flatMap { try? SparkZones.rules(named: $0) }
        return CalendarRebase(zone: named ?? zone)
    }

    /// The metadata that tells Spark and Millrace how a file was written.
    package static func metadata(of rebase: CalendarRebase?) -> [String: String] {
        var marks = [keyPrefix + "version": "4.3.0"]
        guard let zone = rebase?.zone else { return marks }
        marks[keyPrefix + "legacyDateTime"] = ""
        marks[keyPrefix + "timeZone"] = zone.name
        return marks
    }

    // MARK: Single values

    package func read(days: Int64) throws(DataError) -> Int64 {
        guard days < Self.firstDay else { return days }
        _ = try requireZone()
        return Self.gregorian(ofJulian: days)
    }

    package func read(micros: Int64) throws(DataError) -> Int64 {
        guard micros < Self.firstInstant else { return micros }
        let zone = try requireZone()
        guard micros > .min / 2 else { throw Self.tooAncient }
        return zone.instantMicros(ofWall: Self.moving(micros + standardOffset, Self.gregorian))
    }

    private func written(micros: Int64) throws(DataError) -> Int64 {
        guard micros < Self.firstInstant else { return micros }
        guard micros > .min / 2 else { throw Self.tooAncient }
        let wall = try requireZone().wallMicros(ofInstant: micros)
        return Self.moving(wall, Self.julian) - standardOffset
    }

    private static var tooAncient: DataError {
        DataError("a timestamp before the year -144,000 cannot be converted in the mode LEGACY")
    }

    private func requireZone() throws(DataError) -> ZoneRules {
        if let zone { return zone }
        throw DataError(
            "[INCONSISTENT_BEHAVIOR_CROSS_VERSION.READ_ANCIENT_DATETIME] a date before 1582-10-15 "
                + "or a timestamp before 1900 is ambiguous; set datetimeRebaseMode and "
                + "int96RebaseMode to LEGACY if Spark 2 or Hive wrote the file, or else CORRECTED"
        )
    }

    private static func moving(_ wall: Int64, _ convert: (Int64) -> Int64) -> Int64 {
        let day = Civil.floorDivide(wall, Civil.microsPerDay)
        return wall + (convert(day) - day) * Civil.microsPerDay
    }

    /// A leap day that only the Julian calendar has becomes March 1.
    private static func gregorian(ofJulian days: Int64) -> Int64 {
        guard days < firstDay else { return days }
        // These years start with March.
        let year = Civil.floorDivide(4 * (days - julianOrigin) + 3, 1461)
        let dayOfYear = days - julianOrigin - Civil.floorDivide(1461 * year, 4)
        return Civil.days(year: year, month: 3, day: 1) + dayOfYear
    }

    /// The ten days that the reform skipped become the day after them.
    private static func julian(ofGregorian days: Int64) -> Int64 {
        guard days < firstDay - 10 else { return max(days, firstDay) }
        let date = Civil.date(ofDays: days)
        let year = date.month < 3 ? date.year - 1 : date.year
        let dayOfYear = days - Civil.days(year: year, month: 3, day: 1)
        return julianOrigin + Civil.floorDivide(1461 * year, 4) + dayOfYear
    }

    // MARK: Values of any type

    package static func affects(_ type: SQLType) -> Bool {
        type == .date || type.isInstant || type.children.contains(where: affects)
    }

    /// Converts the first rows of columns that were just read.
    package func read(_ columns: [Column], count: Int) throws(DataError) {
        for column in columns where Self.affects(column.type) {
            for row in 0..<count {
                column[row] = try converted(column[row], column.type, isRead: true)
            }
        }
    }

    /// Appends a row as a file stores it.
    package func write(row: Bytes, types: [SQLType], to output: ValueWriter) throws(DataError) {
        var reader = ValueReader(row)
        for type in types {
            if Self.affects(type) {
                output.append(try converted(reader.value(type), type, isRead: false))
            } else {
                output.append(raw: reader.skip())
            }
        }
    }

    private func converted(
        _ value: SQLValue, _ type: SQLType, isRead: Bool
    ) throws(DataError) -> SQLValue {
        switch value {
        case .list(let parts):
            let types = type.children
            return .list(
                try parts.indices.map { index throws(DataError) in
                    try converted(parts[index], types[index % types.count], isRead: isRead)
                })
        case .integer(let days) where type == .date:
            return .integer(isRead ? try read(days: days) : Self.julian(ofGregorian: days))
        case .integer(let micros) where type.isInstant:
            return .integer(try isRead ? read(micros: micros) : written(micros: micros))
        default: return value
        }
    }
}
