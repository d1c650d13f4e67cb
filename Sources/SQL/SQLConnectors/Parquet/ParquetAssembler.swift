internal import MillraceConnectors
internal import MillraceStreams
internal import SQLEngine
internal import SQLLanguage

/// Assembles the values of a ROW, ARRAY or MAP from the entries of its leaf columns.
final class ParquetAssembler {
    /// A position in the entries of a leaf column.
    final class Cursor {
        let leaf: ParquetLeaf
        fileprivate var (index, count) = (0, 0)

        fileprivate init(_ leaf: ParquetLeaf) { self.leaf = leaf }

        fileprivate var definition: UInt32 { leaf.reader.definitions[index] }
        fileprivate var repetition: UInt32 { leaf.reader.repetitions[index] }

        /// Whether the row group has another entry.
        @inline(__always)
        func hasEntry() throws -> Bool {
            if index < count { return true }
            (index, count) = (0, try leaf.reader.available())
            leaf.column.arena.reset()
            try leaf.read(count)
            return count > 0
        }

        func begin(group: Int) throws {
            (index, count) = (0, 0)
            try leaf.reader.begin(group: group)
        }
    }

    private enum Kind { case leaf, row, list, map }

    private static let valueBytesMax = SourceBatch.recordBytesMax

    /// Those of all leaves in use below the field.
    let cursors: [Cursor]
    private let kind: Kind
    private let path: String
    private let (definition, repetition): (UInt32, UInt32)
    /// Nil is a ROW field that the file lacks.
    private let parts: [ParquetAssembler?]
    /// Whether the file has none of a ROW's fields. Another leaf then tells if the ROW is NULL.
    private let lacksFields: Bool
    private let content = ValueWriter()
    /// Where the entries of the current map are in `content`.
    private var entries: [(key: Range<Int>, end: Int)] = []

    init(_ field: ParquetField, as type: SQLType, _ binder: ParquetBinder) throws {
        (path, definition, repetition) = (field.path, field.definition, field.repetition)
        switch (field.column.logicalType, type) {
        case (.row, .row(let declared)):
            kind = .row
            let level = binder.level(declared, among: field.children, in: field.path)
            parts = try declared.indices.map { index in
                try binder.find(index, in: level).map {
                    try ParquetAssembler($0, as: declared[index].type, binder)
                }
            }
        case (.list, .array), (.map, .map):
            kind = field.children.count == 1 ? .list : .map
            parts = try zip(field.children, type.children).map {
                try ParquetAssembler($0, as: $1, binder)
            }
        default:
            let leaf = try ParquetLeaf(field, as: type, into: Column(type), binder)
            (kind, parts, cursors, lacksFields) = (.leaf, [], [Cursor(leaf)], false)
            return
        }
        let used = parts.flatMap { $0?.cursors ?? [] }
        lacksFields = used.isEmpty
        guard used.isEmpty else {
            cursors = used
            return
        }
        guard let leaf = ParquetLeaf(levelsOf: field, into: Column(type), binder) else {
            throw BadFile(field, doesNotFit: type)
        }
        cursors = [Cursor(leaf)]
    }

    /// Appends the next value.
    /// - Parameters:
    ///   - level: the repetition level of its first entries.
    ///   - floor: the definition level of its parent, which is not null.
    ///   - failure: gets the cause if the value does not fit its type.
    func append(
        to out: ValueWriter, level: UInt32 = 0, floor: UInt32 = 0, failure: inout String?
    ) throws {
        let first = cursors[0]
        guard try first.hasEntry(), first.repetition == level, first.definition >= floor else {
            throw first.leaf.reader.inconsistency()
        }
        if kind == .leaf {
            if !first.leaf.failures.isEmpty {
                failure = failure ?? first.leaf.failures[first.index]
            }
            out.append(first.leaf.column, at: first.index)
            first.index += 1
        } else if first.definition < definition {
            try skip(definition: first.definition, level: level)
            out.appendNull()
        } else if kind != .row, first.definition == definition {
            try skip(definition: definition, level: level)
            out.append(bytes: .empty)
        } else {
            try appendParts(level: level, failure: &failure)
            out.append(bytes: content.bytes)
        }
    }

    private func appendParts(level: UInt32, failure: inout String?) throws {
        let (first, floor) = (cursors[0], kind == .row ? definition : definition + 1)
        var level = level
        content.reset()
        entries.removeAll(keepingCapacity: true)
        repeat {
            let start = content.count
            var lastStart = start
            for part in parts {
                lastStart = content.count
                guard let part else {
                    content.appendNull()
                    continue
                }
                try part.append(to: content, level: level, floor: floor, failure: &failure)
            }
            if kind == .map { entries.append((start..<lastStart, content.count)) }
            if kind == .map, content.bytes[start] == 0 {
                failure = failure ?? "column '\(path)': a key of the map is NULL"
            }
            guard content.count <= Self.valueBytesMax else {
                throw BadFile(
                    "a value of the column '\(path)' exceeds the limit of 32 MiB; leave the "
                        + "column out of the table")
            }
            level = repetition + 1
        } while try kind != .row && first.hasEntry() && first.repetition == level
        if entries.count > 1 { removeReplacedEntries() }
        guard lacksFields else { return }
        repeat { first.index += 1 } while try first.hasEntry() && first.repetition > repetition
    }

    /// If a map's key repeats, its last value is used.
    private func removeReplacedEntries() {
        let bytes = content.bytes
        // Comparing all pairs of a small map is faster than hashing its keys.
        let mayRepeat =
            entries.count > 16
            || entries.indices.contains { index in
                let key = bytes[entries[index].key]
                return entries[..<index].contains {
                    $0.key.count == key.count && bytes[$0.key].elementsEqual(key)
                }
            }
        guard mayRepeat else { return }
        var seen = Set<ArraySlice<UInt8>>(minimumCapacity: entries.count)
        let copy = Array(bytes)
        let kept = entries.reversed().filter { seen.insert(copy[$0.key]).inserted }
        guard kept.count < entries.count else { return }
        content.reset()
        for (key, end) in kept.reversed() {
            copy[key.lowerBound..<end].withUnsafeBufferPointer { content.append(raw: $0) }
        }
    }

    /// Takes the one entry that each leaf has for a null or an empty value.
    private func skip(definition: UInt32, level: UInt32) throws {
        for cursor in cursors {
            guard try cursor.hasEntry(), cursor.repetition == level, cursor.definition == definition
            else { throw cursor.leaf.reader.inconsistency() }
            cursor.index += 1
        }
    }
}
