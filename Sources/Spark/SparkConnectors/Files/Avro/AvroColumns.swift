internal import MillraceBase
internal import MillraceSchemas
internal import MillraceStreams
internal import SQLLanguage
internal import SparkWire

/// The columns that Spark infers from the schema of an Avro file.
struct AvroColumns {
    let schema: WireSchema
    let options: FileOptions

    func fields() throws -> [SQLField] {
        let recursion =
            options.limit("recursivefieldmaxdepth").map(WireSchema.Recursion.cut)
            ?? .refused(fix: "set the option recursiveFieldMaxDepth")
        let column = try schema.column(recursion: recursion, numbersBranches: true)
        guard case .row(let fields) = try type(of: column, at: schema.root) else {
            throw SchemaError("the Avro schema is not a record; write each value as a field of one")
        }
        return fields
    }

    private func type(of column: RowSchema.Column, at index: Int) throws -> SQLType {
        let branches = schema.branches(of: index)
        guard let first = branches.first else { return .null }
        guard branches.count == 1 else { return try union(column, of: branches) }

        let node = schema.nodes[first]
        let parts = column.children
        switch node.kind {
        case .record:
            // The column lacks the fields at which a recursion is cut off.
            let places = NameIndex(node.fields.map(\.name))
            return .row(
                try parts.map {
                    SQLField($0.name, try type(of: $0, at: node.fields[places[$0.name][0]].type))
                })
        case .array: return .array(try type(of: parts[0], at: node.children[0]))
        case .map: return .map(key: .string, value: try type(of: parts[1], at: node.children[1]))
        default: return try Self.scalar(node) ?? SQLType(column)
        }
    }

    private func union(_ column: RowSchema.Column, of branches: [Int]) throws -> SQLType {
        guard let members = column.fields else { return SQLType(column) }
        let isStable = options.flag("enablestableidentifiersforuniontype")
        let prefix = options["stableidentifierprefixforuniontype"] ?? "member_"

        return .row(
            try members.map { member in
                let branch = branches[Int(member.name.filter(\.isNumber)) ?? 0]
                let name = isStable ? prefix + schema.nodes[branch].label : member.name
                return SQLField(name, try type(of: member, at: branch))
            })
    }

    /// - Returns: nil if Spark's type is that of a SQL table.
    private static func scalar(_ node: WireSchema.Node) throws -> SQLType? {
        switch node.scalar.logical {
        // A timestamp would lose the nanoseconds.
        case .timestamp where node.scalar.scale > 6, .localTimestamp where node.scalar.scale > 6:
            return .bigint
        case .timestamp: return .timestampLTZ(precision: 6)
        case .localTimestamp: return .timestamp(precision: 6)
        case .time: return node.kind == .int ? .int : .bigint
        case .uuid: return .bytes
        case .none where node.kind == .int || node.kind == .long:
            let name = JSONTree.object(node.attributes)[SparkAvroSchema.typeKey]?.text
            return try name.map { try Parser.sparkType($0).type }
        default: return nil
        }
    }
}

extension WireSchema {
    /// The types other than null that a value can have.
    func branches(of index: Int) -> [Int] {
        let all = nodes[index].kind == .union ? nodes[index].children : [index]
        return all.filter { nodes[$0].kind != .null }
    }
}

extension FileOptions {
    /// The option `avroSchema`.
    func avroSchema() throws(SparkError) -> WireSchema? {
        guard format == .avro, let text = self["avroschema"] else { return nil }
        do { return try WireSchema(avroOfFile: text) } catch {
            throw SparkError(.illegalArgument, "the option avroSchema is invalid: \(error)")
        }
    }
}
