internal import MillraceBase
internal import MillraceConnectors
internal import MillraceStreams
internal import SQLEngine
internal import SQLLanguage

/// Reads vectors of one Parquet leaf column into a column of the engine.
final class ParquetLeaf {
    private static let parsedBytesMax = 1 << 30
    private static let nanosecondsCause =
        "the value has nanoseconds, but times have at most 6 fractional digits; declare the "
        + "column as BIGINT to read the nanoseconds"

    let reader: ParquetColumnReader
    /// Has one row for each entry of the last vector. Its strings may point into the page.
    let column: Column
    /// Why entries of the last vector do not fit the column's type.
    private(set) var failures: [Int: String] = [:]
    private let conversion: ParquetConversion
    private let zone: ZoneRules
    private var parse: ((Bytes, _ row: Int) throws(DataError) -> Void)?
    /// Reads the values whose text the column gets.
    private var printed: (leaf: ParquetLeaf, format: FieldText, text: ValueWriter)?
    /// Set if the file's dates or timestamps are in another calendar.
    private var rebase: CalendarRebase?
    private let numbers = UnsafeMutablePointer<Int128>.allocate(capacity: Batch.capacity)

    private init(
        _ reader: ParquetColumnReader, _ conversion: ParquetConversion, into column: Column,
        zone: ZoneRules
    ) {
        self.reader = reader
        self.column = column
        self.conversion = conversion
        self.zone = zone
    }

    /// Reads only the levels of a field's first leaf. Fails if the field has no leaf.
    convenience init?(levelsOf field: ParquetField, into column: Column, _ binder: ParquetBinder) {
        guard let reader = field.firstReader(in: binder.file) else { return nil }
        self.init(reader, .ignored, into: column, zone: binder.zone)
    }

    /// - Parameters:
    ///   - field: if it is NULL in the whole file, it fits any type, and need not be a leaf.
    ///   - type: as declared for the field.
    ///   - path: the ROW fields that lead from `type` to `column`, within JSON text.
    convenience init(
        _ field: ParquetField, as type: SQLType, path: [Int] = [], into column: Column,
        _ binder: ParquetBinder
    ) throws {
        let fitting =
            field.isUntyped
            ? .ignored : ParquetConversion(from: field.column, to: type, in: binder.dialect)
        guard let reader = field.firstReader(in: binder.file),
            try fitting != nil || field.isAlwaysNull(in: binder.file)
        else { throw BadFile(field, doesNotFit: type) }
        self.init(reader, fitting ?? .ignored, into: column, zone: binder.zone)
        switch field.column.logicalType {
        case .date, .timestamp(_, isUTC: true): rebase = binder.rebase(of: field)
        default: break
        }
        switch conversion {
        case .parsed:
            parse = Self.parser(
                of: SQLField(field.path, type), FieldTarget(path: [0] + path, column: column))
        case .printed(let stored):
            guard let first = ParquetConversion(from: field.column, to: stored, in: binder.dialect)
            else {
                throw BadFile(field, doesNotFit: type)
            }
            let leaf = ParquetLeaf(reader, first, into: Column(stored), zone: zone)
            leaf.rebase = rebase
            printed = (leaf, FieldText(stored), ValueWriter())
        default: break
        }
    }

    deinit { numbers.deallocate() }

    private static func parser(
        of field: SQLField, _ target: FieldTarget
    ) -> (Bytes, Int) throws(DataError) -> Void {
        guard field.type.isNested else {
            let interval = FieldText(field.type)
            return { text, row throws(DataError) in
                if interval.parse(text, into: target.column, at: row) { return }
                throw DataError("the text is not a valid \(field.type)")
            }
        }
        let decoder = RowFormat(.json).decoder([field], into: [target])
        let object = ValueWriter()
        let label = ValueWriter.jsonLabel(field.name)
        return { text, row throws(DataError) in
            object.reset().append(ascii: "{")
            label.withUnsafeBufferPointer { object.append(raw: $0) }
            object.append(raw: text)
            object.append(ascii: "}")
            _ = try decoder.decode(object.bytes, into: row)
        }
    }

    /// Reads at most the available entries.
    func read(_ count: Int) throws {
        if let (leaf, format, text) = printed {
            try leaf.read(count)
            failures = leaf.failures
            column.nulls.update(from: leaf.column.nulls, count: count)
            for row in 0..<count where !column.nulls[row] {
                format.append(leaf.column, at: row, to: text.reset())
                column.set(row, copying: text.bytes)
            }
            return
        }
        let values = try reader.read(count)
        guard values == 0 || !reader.field.isUntyped else { throw reader.inconsistency() }
        if case .ignored = conversion { return column.nulls.update(repeating: true, count: count) }
        if !failures.isEmpty { failures = [:] }
        column.nulls.update(repeating: false, count: values)
        try convert(values)
        guard values < count else { return }
        if !failures.isEmpty {
            let entries = (0..<count).filter { reader.definitions[$0] == reader.field.definition }
            failures = Dictionary(uniqueKeysWithValues: failures.map { (entries[$0], $1) })
        }
        switch column.storage {
        case .integer: spread(column.integers, values, over: count)
        case .real: spread(column.reals, values, over: count)
        case .decimal: spread(column.decimals, values, over: count)
        case .bytes: spread(column.strings, values, over: count)
        }
    }

    /// Moves the values to the rows of their entries.
    @inline(__always)
    private func spread<Value>(_ values: UnsafeMutablePointer<Value>, _ known: Int, over count: Int)
    {
        let levels = reader.definitions
        let defined = reader.field.definition
        let nulls = column.nulls
        var left = known
        var row = count
        while row > left {
            row &-= 1
            let isNull = levels[row] != defined
            left &-= isNull ? 0 : 1
            // Loading this first avoids a branch.
            let hasFailed = nulls[left]
            values[row] = values[left]
            nulls[row] = isNull || hasFailed
        }
    }

    @inline(never)
    private func fail(_ index: Int, _ cause: String) {
        column.nulls[index] = true
        failures[index] = "column '\(reader.field.path)': \(cause)"
    }

    @inline(never)
    private func overflow(_ index: Int, _ value: String) {
        let stored = SQLType(reader.field.column)
        guard stored.isNumeric else {
            let years = stored.isTimeOfDay ? "" : ", which has the years 0000 to 9999"
            return fail(index, "the stored number \(value) is not a valid \(column.type)\(years)")
        }
        let fits = stored != column.type && (stored.digits.map { $0.whole + $0.scale } ?? 0) <= 38
        fail(
            index,
            "\(value) does not fit in \(column.type); declare it as \(fits ? stored : .double)")
    }

    private func convert(_ count: Int) throws {
        let integers = reader.integers
        let reals = reader.reals
        let strings = reader.strings
        switch conversion {
        case .integer(let range):
            column.integers.update(from: integers, count: count)
            if let rebase, column.type == .date { rebaseDates(count, rebase) }
            guard !Self.contains(range, all: integers, count: count) else { return }
            for index in 0..<count where !range.contains(integers[index]) {
                overflow(index, "\(integers[index])")
            }
        case .exact(let scale): convertExact(count, scale: scale)
        case .real:
            column.reals.update(from: reals, count: count)
            guard column.type == .float, reader.field.column.type == .double else { return }
            for index in 0..<count {
                column.reals[index] = Double(Float(reals[index]))
                if reals[index].isFinite, !column.reals[index].isFinite {
                    overflow(index, "\(reals[index])")
                }
            }
        case .wholeReal(let range):
            for index in 0..<count {
                let value = Int64(exactly: reals[index])
                column.integers[index] = value ?? 0
                if value.map(range.contains) != true { overflow(index, "\(reals[index])") }
            }
        case .time(let unit, let range, let changesZone):
            convertTimes(count, unit: unit, range: range, changesZone: changesZone)
        case .printed, .ignored: break
        case .bytes: column.strings.update(from: strings, count: count)
        case .text:
            column.strings.update(from: strings, count: count)
            guard !reader.isUTF8 else { return }
            for index in 0..<count where !Self.isUTF8(strings[index]) {
                fail(index, "the value is not valid UTF-8; declare it as BYTES")
            }
        case .uuid: for index in 0..<count { column.strings[index] = uuid(strings[index]) }
        case .parsed:
            for index in 0..<count {
                do throws(DataError) { try parse?(strings[index], index) } catch {
                    fail(index, "\(error)")
                }
                guard column.arena.byteCount > Self.parsedBytesMax else { continue }
                throw BadFile(
                    "\(count) values of the column '\(reader.field.path)' exceed 1 GiB; declare "
                        + "it as STRING")
            }
        }
    }

    private func rebaseDates(_ count: Int, _ rebase: CalendarRebase) {
        let days = column.integers
        for index in 0..<count where days[index] < CalendarRebase.firstDay {
            do { days[index] = try rebase.read(days: days[index]) } catch {
                fail(index, "\(error)")
            }
        }
    }

    private static func contains(
        _ range: ClosedRange<Int64>, all values: UnsafeMutablePointer<Int64>, count: Int
    ) -> Bool {
        let low = range.lowerBound
        let high = range.upperBound
        guard high &- low >= 0 else { return low == .min && high == .max }

        // Unlike comparisons, this has vector instructions on every processor.
        var signs: Int64 = 0
        for index in 0..<count { signs |= (values[index] &- low) | (high &- values[index]) }
        return signs >= 0
    }

    /// Checks ASCII a word at a time, which the padding of pages allows.
    @inline(__always)
    private static func isUTF8(_ text: Bytes) -> Bool {
        guard let start = UnsafeRawPointer(text.baseAddress) else { return true }
        var bits = 0 as UInt64
        var offset = 0
        while offset &+ 8 <= text.count {
            bits |= start.loadUnaligned(fromByteOffset: offset, as: UInt64.self)
            offset &+= 8
        }
        let mask = ~(UInt64.max &<< UInt64(truncatingIfNeeded: 8 &* (text.count &- offset)))
        bits |= start.loadUnaligned(fromByteOffset: offset, as: UInt64.self) & mask
        return bits & 0x8080_8080_8080_8080 == 0 || text.isWellFormedUTF8
    }

    private func uuid(_ bytes: Bytes) -> Bytes {
        let text = column.arena.allocate(36)
        text.update(repeating: UInt8(ascii: "-"), count: 36)
        var position = 0
        for digit in 0..<32 {
            if position == 8 || position == 13 || position == 18 || position == 23 { position += 1 }
            let value = digit.isMultiple(of: 2) ? bytes[digit / 2] >> 4 : bytes[digit / 2] & 15
            text[position] = value + (value < 10 ? UInt8(ascii: "0") : UInt8(ascii: "a") - 10)
            position += 1
        }
        return Bytes(start: text, count: 36)
    }

    private func convertTimes(
        _ count: Int, unit: RowSchema.Resolution, range: ClosedRange<Int64>, changesZone: Bool
    ) {
        let source = reader.integers
        let target = column.integers
        let isInstant = column.type.isInstant
        let precision = column.type.timePrecision
        let truncates = precision < (unit == .milliseconds ? 3 : 6)
        let shifts = changesZone && zone.name != "UTC"
        let unchanged = rebase == nil ? range : CalendarRebase.firstInstant...range.upperBound
        if unit == .microseconds, !truncates, !shifts,
            Self.contains(unchanged, all: source, count: count)
        {
            return target.update(from: source, count: count)
        }

        for index in 0..<count {
            var micros = source[index]
            if unit == .milliseconds {
                if micros.magnitude > Int64.max.magnitude / 1000 { overflow(index, "\(micros)") }
                micros &*= 1000
            }
            if unit == .nanoseconds {
                if micros % 1000 != 0, precision >= 6 { fail(index, Self.nanosecondsCause) }
                micros = micros / 1000 - (micros % 1000 < 0 ? 1 : 0)
            }
            if micros < CalendarRebase.firstInstant, let rebase {
                do { micros = try rebase.read(micros: micros) } catch { fail(index, "\(error)") }
            }
            if shifts, range.contains(micros) {
                micros =
                    isInstant
                    ? zone.instantMicros(ofWall: micros) : zone.wallMicros(ofInstant: micros)
            }
            if !range.contains(micros) { overflow(index, "\(source[index])") }
            target[index] = truncates ? Civil.truncate(micros, precision: precision) : micros
        }
    }

    // MARK: Exact numbers

    private func convertExact(_ count: Int, scale: Int) {
        if copyDecimals(count, scale: scale) { return }

        readNumbers(count, into: numbers)
        let type = column.type
        let numbers = numbers
        guard type.storage != .real else {
            for index in 0..<count {
                let value = Decimals.double(numbers[index], scale: scale)
                column.reals[index] = type == .float ? Double(Float(value)) : value
            }
            return
        }
        let limit = Decimals.power((type.digits?.whole ?? 0) + type.scale) - 1
        let low = type.integerRange.map { Int128($0.lowerBound) } ?? -limit
        let high = type.integerRange.map { Int128($0.upperBound) } ?? limit
        let newScale = type.scale
        let isDecimal = type.storage == .decimal
        let decimals = column.decimals
        let integers = column.integers
        for index in 0..<count {
            let number = numbers[index]
            guard
                let value = newScale == scale ? number : Self.rescale(number, scale, to: newScale),
                value >= low, value <= high
            else {
                overflow(index, number.decimalText(scale: scale))
                continue
            }
            if isDecimal { decimals[index] = value } else { integers[index] = Int64(value) }
        }
    }

    /// - Returns: false unless the column is a decimal that holds all values as they are.
    private func copyDecimals(_ count: Int, scale: Int) -> Bool {
        guard case .decimal(let precision, scale) = column.type else { return false }
        let decimals = column.decimals
        readNumbers(count, into: decimals)

        let limit = Decimals.power(precision) - 1
        let stored = reader.field.column.type
        if stored == .int32 || stored == .int64 {
            return precision > 18
                || Self.contains(Int64(-limit)...Int64(limit), all: reader.integers, count: count)
        }
        return (0..<count).allSatisfy { decimals[$0] >= -limit && decimals[$0] <= limit }
    }

    /// - Returns: nil if digits would be lost.
    private static func rescale(_ number: Int128, _ scale: Int, to new: Int) -> Int128? {
        guard let value = Decimals.rescale(number, from: scale, to: new) else { return nil }
        return new > scale || Decimals.rescale(value, from: new, to: scale) == number ? value : nil
    }

    /// Widens the unscaled values.
    private func readNumbers(_ count: Int, into numbers: UnsafeMutablePointer<Int128>) {
        let integers = reader.integers
        let strings = reader.strings
        switch reader.field.column.type {
        case .uint64:
            for index in 0..<count { numbers[index] = Int128(UInt64(bitPattern: integers[index])) }
        case .string:
            for index in 0..<count {
                let number = Self.number(bigEndian: strings[index])
                numbers[index] = number ?? 0
                if number == nil { fail(index, "the decimal has more than 38 digits") }
            }
        default: for index in 0..<count { numbers[index] = Int128(integers[index]) }
        }
    }

    @inline(__always)
    private static func number(bigEndian bytes: Bytes) -> Int128? {
        guard let start = UnsafeRawPointer(bytes.baseAddress), !bytes.isEmpty else { return 0 }
        if bytes.count <= 8 {
            let word = start.loadUnaligned(as: Int64.self).byteSwapped
            return Int128(word &>> Int64(truncatingIfNeeded: 64 &- 8 &* bytes.count))
        }

        let surplus = max(bytes.count - 16, 0)
        let word = start.loadUnaligned(fromByteOffset: surplus, as: Int128.self).byteSwapped
        let number = word &>> Int128(truncatingIfNeeded: 8 &* (16 &- bytes.count &+ surplus))
        guard surplus > 0 else { return number }
        return bytes.prefix(surplus).allSatisfy { $0 == (number < 0 ? 255 : 0) } ? number : nil
    }
}

extension ParquetField {
    fileprivate func firstReader(in file: ParquetFile) -> ParquetColumnReader? {
        if let reader = ParquetColumnReader(self, of: file) { return reader }
        for child in children { if let reader = child.firstReader(in: file) { return reader } }
        return nil
    }

    /// Reads levels up to the first value, because statistics are optional.
    fileprivate func isAlwaysNull(in file: ParquetFile) throws -> Bool {
        guard let reader = firstReader(in: file) else { return false }
        for group in file.rowGroups.indices where file.rowGroups[group].rows > 0 {
            try reader.begin(group: group)
            while case let count = try reader.available(), count > 0 {
                _ = try reader.read(count)
                if (0..<count).contains(where: { reader.definitions[$0] >= definition }) {
                    return false
                }
            }
        }
        return true
    }
}
