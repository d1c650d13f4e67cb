internal import CMillraceColumns
internal import Glibc
internal import MillraceConnectors
internal import MillraceStreams
internal import SQLEngine
internal import SQLLanguage

/// The nested columns of a scan, as the nodes of `millrace_assembly`.
struct NestedColumns {
    fileprivate var nodes: [millrace_assembly_node] = []
    /// One for each node.
    fileprivate var paths: [String] = []
    /// One for each cursor.
    fileprivate var leaves: [ParquetLeaf] = []

    /// - Parameter column: must outlive the assembler.
    mutating func add(_ field: ParquetField, into column: Column, _ binder: ParquetBinder) throws {
        let root = nodes.count
        try addNode(field, as: column.type, binder)
        nodes[root].nulls = column.nulls
        // A field that is always NULL fits any type.
        if column.storage == .bytes { nodes[root].strings = .init(column.strings) }
    }

    private mutating func addNode(
        _ field: ParquetField?, as type: SQLType, _ binder: ParquetBinder
    ) throws {
        let index = nodes.count
        var node = millrace_assembly_node()
        node.kind = MILLRACE_ASSEMBLY_MISSING
        nodes.append(node)
        paths.append(field?.path ?? "")
        guard let field else { return }

        node.definition = field.definition
        node.repetition = field.repetition
        node.first_cursor = leaves.count
        node.kind = try addParts(of: field, as: type, binder)
        if leaves.count == node.first_cursor {
            guard let leaf = ParquetLeaf(levelsOf: field, into: Column(type), binder) else {
                throw BadFile(field, doesNotFit: type)
            }
            leaves.append(leaf)
            node.kind = MILLRACE_ASSEMBLY_EMPTY_ROW
        }

        node.cursor_end = leaves.count
        node.descendants = nodes.count - index - 1
        nodes[index] = node
    }

    private mutating func addParts(
        of field: ParquetField, as type: SQLType, _ binder: ParquetBinder
    ) throws -> millrace_assembly_kind {
        switch (field.column.logicalType, type) {
        case (.row, .row(let declared)):
            let level = binder.level(declared, among: field.children, in: field.path)
            for index in declared.indices {
                try addNode(binder.find(index, in: level), as: declared[index].type, binder)
            }
            return MILLRACE_ASSEMBLY_ROW
        case (.list, .array), (.map, .map):
            for (child, type) in zip(field.children, type.children) {
                try addNode(child, as: type, binder)
            }
            return field.children.count == 1 ? MILLRACE_ASSEMBLY_LIST : MILLRACE_ASSEMBLY_MAP
        default:
            leaves.append(try ParquetLeaf(field, as: type, into: Column(type), binder))
            return switch type.storage {
            case .integer: MILLRACE_ASSEMBLY_INTEGER
            case .real: MILLRACE_ASSEMBLY_REAL
            case .decimal: MILLRACE_ASSEMBLY_DECIMAL
            case .bytes: MILLRACE_ASSEMBLY_BYTES
            }
        }
    }
}

/// Assembles ROW, ARRAY and MAP values from the entries of their leaf columns. The loop is in C,
/// and calls back for the next vector of a leaf and for unusual values.
final class ParquetAssembler {
    /// A batch ends early when its nested values have this size.
    private static let batchBytesMax = 8 << 20

    /// Why rows of the last batch do not fit the declared types.
    private(set) var failures: [Int: String] = [:]
    private let leaves: [ParquetLeaf]
    private let paths: [String]
    private let state: UnsafeMutablePointer<millrace_assembly>
    private let cursors: UnsafeMutablePointer<millrace_assembly_cursor>
    /// The first error of a callback.
    private var pendingError: (any Error)?

    /// Fails if there are no columns.
    init?(_ columns: NestedColumns) {
        guard !columns.nodes.isEmpty else { return nil }
        leaves = columns.leaves
        paths = columns.paths
        state = .allocate(capacity: 1)
        cursors = .allocate(capacity: leaves.count)

        for (index, leaf) in leaves.enumerated() {
            cursors[index] = millrace_assembly_cursor(
                definitions: leaf.reader.definitions, repetitions: leaf.reader.repetitions,
                nulls: leaf.column.nulls, values: leaf.column.integers, index: 0, count: 0,
                has_failures: false)
        }

        var assembly = millrace_assembly()
        assembly.nodes = .allocate(capacity: columns.nodes.count)
        assembly.nodes.initialize(from: columns.nodes, count: columns.nodes.count)
        assembly.node_count = columns.nodes.count
        assembly.cursors = cursors
        assembly.value_bytes_max = SQLLimits.valueBytes
        assembly.batch_bytes_max = Self.batchBytesMax
        assembly.context = Unmanaged.passUnretained(self).toOpaque()
        assembly.notify = { context, event, subject in
            guard let context else { return }
            let assembler = Unmanaged<ParquetAssembler>.fromOpaque(context).takeUnretainedValue()
            guard assembler.pendingError == nil else { return }
            do { try assembler.handle(event, subject) } catch { assembler.pendingError = error }
        }
        state.initialize(to: assembly)
    }

    deinit {
        free(state.pointee.bytes)
        state.pointee.nodes.deallocate()
        state.deallocate()
        cursors.deallocate()
    }

    func begin(group: Int) throws {
        for (index, leaf) in leaves.enumerated() {
            cursors[index].index = 0
            cursors[index].count = 0
            try leaf.reader.begin(group: group)
        }
    }

    /// - Returns: the number of rows, which are valid until the next call.
    func read(upTo limit: Int) throws -> Int {
        if !failures.isEmpty { failures = [:] }
        let count = millrace_assemble(state, limit)
        if let error = pendingError.take() { throw error }
        return count
    }

    /// Checks that no entry follows the last row of the group.
    func checkEnd() throws {
        for (index, leaf) in leaves.enumerated()
        where try cursors[index].index < cursors[index].count || leaf.reader.available() > 0 {
            throw leaf.reader.inconsistency()
        }
    }

    private func handle(_ event: millrace_assembly_event, _ subject: Int) throws {
        let row = state.pointee.row
        switch event {
        case MILLRACE_ASSEMBLY_REFILL: try refill(subject)
        case MILLRACE_ASSEMBLY_KEYS_MAY_REPEAT: removeReplacedEntries(from: subject)
        case MILLRACE_ASSEMBLY_FAILED_VALUE:
            failures[row] = failures[row] ?? leaves[subject].failures[cursors[subject].index - 1]
        case MILLRACE_ASSEMBLY_NULL_KEY:
            failures[row] = failures[row] ?? "column '\(paths[subject])': a key of the map is NULL"
        case MILLRACE_ASSEMBLY_TOO_LARGE:
            throw BadFile(
                "a value of the column '\(paths[subject])' exceeds the limit of "
                    + "\(SQLLimits.valueBytes >> 20) MiB; leave the column out of the table")
        default: throw leaves[subject].reader.inconsistency()
        }
    }

    private func refill(_ index: Int) throws {
        let leaf = leaves[index]
        let count = try leaf.reader.available()
        leaf.column.arena.reset()
        try leaf.read(count)

        cursors[index].index = 0
        cursors[index].count = count
        cursors[index].has_failures = !leaf.failures.isEmpty
    }

    /// If a map's key repeats, its last value is used.
    private func removeReplacedEntries(from start: Int) {
        let content = Bytes(start: state.pointee.bytes + start, count: state.pointee.count - start)
        var reader = ValueReader(content)
        var entries: [(key: Range<Int>, end: Int)] = []
        while !reader.isAtEnd {
            let first = entries.last?.end ?? 0
            let key = first..<first + reader.skip().count
            entries.append((key, key.upperBound + reader.skip().count))
        }

        let copy = Array(content)
        var seen = Set<ArraySlice<UInt8>>(minimumCapacity: entries.count)
        let kept = entries.reversed().filter { seen.insert(copy[$0.key]).inserted }
        guard kept.count < entries.count else { return }

        let bytes: [UInt8] = kept.reversed().flatMap { copy[$0.key.lowerBound..<$0.end] }
        (state.pointee.bytes + start).update(from: bytes, count: bytes.count)
        state.pointee.count = start + bytes.count
    }
}
