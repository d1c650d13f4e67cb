internal import MillraceSchemas
internal import MillraceStreams
internal import SQLValues

// The result types of `from_avro` and `from_protobuf`.
extension WireSchema {
    /// - Parameter column: The whole value.
    func sparkType(of column: RowSchema.Column) -> SQLType {
        isProtobuf ? .row(fields(of: column, in: nodes[root])) : Self.plainType(of: column)
    }

    private static func plainType(of column: RowSchema.Column) -> SQLType {
        switch column.logicalType {
        case .row(let fields): return .row(fields.map { SQLField($0.name, plainType(of: $0)) })
        case .list(let element): return .array(plainType(of: element))
        case .map(let key, let value): return .map(key: SQLType(key), value: plainType(of: value))
        // A record without fields.
        case nil where column.type == .json: return .row([])
        default: return defaultType(for: SQLType(column))
        }
    }

    /// The type with `sparkTypes=false`.
    static func defaultType(for type: SQLType) -> SQLType {
        switch type {
        case .timestamp: SparkFunctions.localTimestamp
        case .timestampLTZ: SparkFunctions.timestamp
        case .time(let digits): digits == 3 ? .int : .bigint
        case .row(let fields): .row(fields.map { SQLField($0.name, defaultType(for: $0.type)) })
        case .array(let element): .array(defaultType(for: element))
        case .map(let key, let value): .map(key: key, value: defaultType(for: value))
        default: type
        }
    }

    private func fields(of column: RowSchema.Column, in message: Node) -> [SQLField] {
        // The column lacks the fields at which a recursion is cut off.
        let places = NameIndex(message.fields.map(\.name))
        return column.children.compactMap { part in
            protobufType(of: part, at: message.fields[places[part.name][0]].type).map {
                SQLField(part.name, $0)
            }
        }
    }

    /// - Returns: nil for a message without fields, which Spark omits.
    private func protobufType(of column: RowSchema.Column, at index: Int) -> SQLType? {
        let node = nodes[index]
        let parts = column.children
        switch node.kind {
        case .record:
            let members = fields(of: column, in: node)
            return timeType(of: node) ?? (members.isEmpty ? nil : .row(members))
        case .array:
            return protobufType(of: parts[0], at: node.children[0]).map { .array($0) }
        case .map:
            return protobufType(of: parts[1], at: node.children[1]).map {
                .map(key: SQLType(parts[0]), value: $0)
            }
        default: return Self.plainType(of: column)
        }
    }

    /// Spark recognizes the messages `Duration` and `Timestamp` in any package.
    func timeType(of node: Node) -> SQLType? {
        guard isProtobuf, node.fields.map(\.name) == ["seconds", "nanos"],
            node.fields.map({ nodes[$0.type].kind }) == [.long, .int]
        else { return nil }

        switch node.label {
        case "Duration": return .dayToSecond
        case "Timestamp": return SparkFunctions.timestamp
        default: return nil
        }
    }
}
