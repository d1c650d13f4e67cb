package import MillraceFormats

extension WireSchema {
    /// What becomes of a record that contains itself.
    package enum Recursion: Sendable {
        /// The inner record is JSON text.
        case text
        case refused(fix: String)
        /// The field is left out once the record has occurred this often.
        case cut(after: Int)
    }

    /// The whole value as a column. A union of several types is a row with a field for each.
    /// - Parameter numbersBranches: names those fields `member0` and so on, as Spark does.
    package func column(
        recursion: Recursion = .text, numbersBranches: Bool = false
    ) throws(SchemaError) -> RowSchema.Column {
        var builder = ColumnBuilder(
            schema: self, recursion: recursion, numbersBranches: numbersBranches)
        return try builder.column("value", root) ?? RowSchema.Column("value", .json)
    }
}

extension RowSchema.Column {
    package init(_ name: String, _ type: RowSchema.ColumnType, as logical: RowSchema.LogicalType?) {
        self.init(name, type)
        logicalType = logical
    }

    /// The fields of a row; nil for other types.
    package var fields: [Self]? { if case .row(let fields) = logicalType { fields } else { nil } }
}

/// Expands a schema's graph of types into a tree of columns.
private struct ColumnBuilder {
    typealias Column = RowSchema.Column

    let schema: WireSchema
    let recursion: WireSchema.Recursion
    let numbersBranches: Bool
    var enclosing: [Int] = []
    var count = 0

    /// - Returns: nil if the column is cut off.
    mutating func column(_ name: String, _ type: Int) throws(SchemaError) -> Column? {
        count += 1
        guard count <= SchemaLimits.columns else {
            throw SchemaError(
                "the schema has more than \(SchemaLimits.columns) nested fields; declare the "
                    + "columns that you need")
        }
        guard enclosing.count <= SchemaLimits.depth else { throw SchemaLimits.tooDeep }
        let node = schema.nodes[type]
        if node.scalar.logical == .json { return Column(name, .json) }
        if node.kind == .record, enclosing.contains(type) {
            switch recursion {
            case .text: return Column(name, .json)
            case .refused(let fix):
                throw SchemaError("the type '\(node.name)' is recursive; \(fix)")
            case .cut(let most): if enclosing.count(where: { $0 == type }) >= most { return nil }
            }
        }
        enclosing.append(type)
        defer { enclosing.removeLast() }
        switch node.kind {
        case .record:
            var fields: [Column] = []
            for field in node.fields {
                guard var part = try column(field.name, field.type) else { continue }
                part.isOptional = schema.isOmissible(field)
                fields.append(part)
            }
            return Column(name, .json, as: fields.isEmpty ? nil : .row(fields))
        case .array:
            return try column("element", node.children[0]).map {
                Column(name, .json, as: .list(element: $0))
            }
        case .map:
            guard let key = try column("key", node.children[0]),
                let value = try column("value", node.children[1])
            else { return nil }
            return Column(name, .json, as: .map(key: key, value: value))
        case .union: return try union(name, node.children.filter { schema.nodes[$0].kind != .null })
        default: return Self.column(name, node.scalar)
        }
    }

    private mutating func union(_ name: String, _ branches: [Int]) throws(SchemaError) -> Column? {
        guard branches.count > 1 else {
            return branches.isEmpty ? Column(name, .string) : try column(name, branches[0])
        }
        let nodes = branches.map { schema.nodes[$0] }
        if nodes.allSatisfy({ $0.scalar.logical == .none }) {
            if Set(nodes.map(\.kind)) == [.int, .long] { return Column(name, .int64) }
            if Set(nodes.map(\.kind)) == [.float, .double] { return Column(name, .double) }
        }
        let isNumbered = numbersBranches || Set(nodes.map(\.label)).count < nodes.count
        var members: [Column] = []
        for (index, branch) in branches.enumerated() {
            let label = isNumbered ? "member\(index)" : nodes[index].label
            guard var member = try column(label, branch) else { continue }
            member.isOptional = true
            members.append(member)
        }
        return Column(name, .json, as: .row(members))
    }

    private static func column(_ name: String, _ scalar: WireSchema.Scalar) -> Column {
        let unit: RowSchema.Resolution =
            scalar.scale == 3 ? .milliseconds : scalar.scale == 6 ? .microseconds : .nanoseconds
        switch (scalar.logical, scalar.kind) {
        case (.date, _): return Column(name, .int32, as: .date)
        case (.time, _): return Column(name, .int64, as: .time(unit))
        case (.timestamp, _), (.localTimestamp, _):
            return Column(name, .int64, as: .timestamp(unit, isUTC: scalar.logical == .timestamp))
        case (.decimal, _):
            let (precision, scale) =
                scalar.precision == 0 ? (38, 9) : (scalar.precision, scalar.scale)
            guard scale <= 38 else { return Column(name, .decimal) }
            // Kafka Connect declares 64 digits when it does not know the precision.
            return Column(
                name, .decimal, as: .decimal(precision: min(Int(precision), 38), scale: Int(scale)))
        case (.none, .bytes), (.none, .fixed): return Column(name, .string, as: .binary)
        case (_, .boolean): return Column(name, .bool)
        case (_, .int): return Column(name, .int32)
        case (_, .long), (_, .uint32): return Column(name, .int64)
        case (_, .uint64): return Column(name, .uint64)
        case (_, .float): return Column(name, .float)
        case (_, .double): return Column(name, .double)
        default: return Column(name, .string)
        }
    }
}
