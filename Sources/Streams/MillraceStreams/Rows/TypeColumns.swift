internal import MillraceBase
@_spi(Reflection) internal import Swift

extension RowSchema {
    /// Derives the columns from a type's `Decodable` conformance. A type that is not encoded as an
    /// object with fixed fields has the single column `value`.
    ///
    /// Integers of up to 32 bits are `int32`, except `UInt32`, which is `int64` like `Int`. `UInt`
    /// and `UInt64` are `uint64`. `UUID`, `URL` and `Data` (base64) are `string`. A type with a raw
    /// value has the column type of that value.
    /// - Throws: `ConnectorError` if the type's `init(from:)` does not reveal all its fields.
    public init(_ type: any Decodable.Type) throws {
        self.init(columns: try TypeColumns(type).columns)
    }
}

extension RowSchema.Column {
    /// A type's whole value, named after the type.
    package init(_ type: any Decodable.Type) throws {
        let derived = try TypeColumns(type)
        self.init("\(type)", .json)
        if derived.isScalar {
            self = derived.columns[0]
        } else {
            logicalType = .row(derived.columns)
        }
    }
}

/// The columns of one type.
struct TypeColumns: Sendable {
    var columns: [RowSchema.Column]
    /// Whether the whole value is the only column.
    let isScalar: Bool
    /// Whether the whole value can be null.
    let isOptional: Bool

    init(_ type: any Decodable.Type) throws(ConnectorError) {
        let node = Self.probe(type)
        isOptional = node.isOptional
        isScalar = node.kind != .object || node.types.contains { Self.specialType($0) != nil }
        guard !isScalar else {
            guard let columnType = Self.columnType(node) else { throw Self.failure(type, nil) }
            columns = [Self.column("value", columnType, node)]
            return
        }
        let stored = Self.storedFields(of: node.types.last ?? type)
        if node.isIncomplete, node.keys.isEmpty, stored.count > node.children.count {
            throw Self.failure(type, nil)
        }
        columns = []
        for (name, child) in node.children {
            var child = child
            // The probe stops at a field that has no sample value. The stored properties show the
            // types of the later fields.
            if child.types.isEmpty, child.kind == .unknown,
                let field = stored[Self.normalized(name)] as? any Decodable.Type
            {
                child = Self.probe(field)
            }
            guard let columnType = Self.columnType(child) else { throw Self.failure(type, name) }
            columns.append(Self.column(name, columnType, child))
            if isOptional { columns[columns.count - 1].isOptional = true }
        }
    }

    /// A part whose structure the probe has not revealed is `.json` without a logical type.
    private static func column(
        _ name: String, _ type: RowSchema.ColumnType, _ node: ShapeNode
    ) -> RowSchema.Column {
        var result = RowSchema.Column(name, type, isOptional: node.isOptional)
        result.isBase64 = isData(node)
        guard type == .json else { return result }
        let parts = node.children.map { column($0.name, columnType($0.node) ?? .json, $0.node) }
        switch node.kind {
        case .array where parts.count == 1: result.logicalType = .list(element: parts[0])
        case .dictionary where parts.count == 2:
            result.logicalType = .map(key: parts[0], value: parts[1])
        case .object where !parts.isEmpty && !node.isIncomplete: result.logicalType = .row(parts)
        default: break
        }
        return result
    }

    private static func probe(_ type: any Decodable.Type) -> ShapeNode {
        let node = ShapeNode(enclosing: [], samplesRawValues: true)
        _ = try? node.sample(type)
        return node
    }

    private static func failure(_ type: Any.Type, _ field: String?) -> ConnectorError {
        let part = field.map { "the type of the field '\($0)'" } ?? "its fields"
        return ConnectorError(
            "cannot derive columns from \(type): decoding sample values did not reveal \(part); "
                + "map it to a struct with a synthesized Codable conformance", needsAction: true)
    }

    private static func isData(_ node: ShapeNode) -> Bool {
        node.types.contains { FoundationType($0) == .data }
    }

    private static func specialType(_ type: Any.Type) -> RowSchema.ColumnType? {
        if type == Timestamp.self { return .timestamp }
        switch FoundationType(type) {
        case .date: return .timestamp
        case .decimal: return .decimal
        case .url, .data: return .string
        case nil: return nil
        }
    }

    private static func columnType(_ node: ShapeNode) -> RowSchema.ColumnType? {
        if let special = node.types.lazy.compactMap(specialType).first { return special }
        switch node.kind {
        case .unknown: return node.types.isEmpty ? nil : .json
        case .bool: return .bool
        case .string: return .string
        case .float: return .float
        case .double: return .double
        case .int8, .int16, .int32, .uint8, .uint16: return .int32
        case .int64, .uint32: return .int64
        case .uint64: return .uint64
        case .int128, .uint128: return .decimal
        case .enumeration:
            // Its `Decodable` conformance may use something other than the raw value.
            guard let type = node.types.last as? any (Decodable & RawRepresentable).Type,
                !node.decodesCases
            else { return .json }
            let raw = ShapeNode(enclosing: [])
            raw.decodesCases = true
            _ = try? raw.sample(type)
            return columnType(raw)
        case .object, .array, .dictionary, .tuple, .recursive: return .json
        }
    }

    /// The types of the stored properties, by normalized name.
    private static func storedFields(of type: Any.Type) -> [String: Any.Type] {
        var fields: [String: Any.Type] = [:]
        let options = _EachFieldOptions(rawValue: type is AnyClass ? 1 : 0)
        _forEachField(of: type, options: options) { name, _, field, _ in
            fields[normalized(String(cString: name))] = field
            return true
        }
        return fields
    }

    /// Makes `user_id` and `userID` equal.
    private static func normalized(_ name: String) -> String {
        name.lowercased().filter { $0 != "_" && $0 != "-" }
    }
}
