internal import MillraceBase
internal import MillraceSchemas
internal import MillraceStreams
internal import SQLEngine
internal import SQLValues

/// Matches declared columns to the schema of one Avro file, by Spark's rules.
///
/// `DatumReader` matches by name. It therefore gets the declared type with the file's names.
struct AvroBinding {
    /// The file's schema, with the defaults and aliases of `expected`.
    private var schema: WireSchema
    /// The option `avroSchema`, or else the file's schema.
    private let expected: WireSchema
    private let options: FileOptions

    init(_ stored: WireSchema, options: FileOptions) throws {
        let given = try options.avroSchema()
        schema = given.map { stored.extended(by: [$0]) } ?? stored
        expected = given ?? stored
        self.options = options
    }

    mutating func reader(of fields: [SQLField], targets: [FieldTarget]) throws -> DatumReader {
        let type = try bind(.row(fields), to: schema.root, as: expected.root)
        return DatumReader(WireDecoder(schema), type: type, targets: targets, dialect: .spark)
    }

    /// - Parameters:
    ///   - stored: A type of `schema`.
    ///   - wanted: Its counterpart in `expected`.
    private mutating func bind(_ type: SQLType, to stored: Int, as wanted: Int) throws -> SQLType {
        let branches = schema.branches(of: stored)
        let choices = expected.branches(of: wanted)
        if choices.count > 1, case .row(let members) = type {
            return .row(try bind(members: members, to: branches, as: choices))
        }
        guard let choice = choices.first,
            let index = counterpart(of: choice, among: branches) ?? branches.first
        else { return type }

        let node = schema.nodes[index]
        let other = expected.nodes[choice]
        switch (type, node.kind, other.kind) {
        case (.row(let fields), .record, .record):
            return .row(try bind(fields: fields, to: node, as: other))
        case (.row, _, _):
            throw SchemaError(
                "the file has the type \(node.label) for a struct; declare the file's type")
        case (.array(let element), .array, .array):
            return .array(try bind(element, to: node.children[0], as: other.children[0]))
        case (.map(let key, let value), .map, .map):
            return .map(
                key: key, value: try bind(value, to: node.children[1], as: other.children[1]))
        case (.yearMonthInterval, .int, _), (.dayTimeInterval, .long, _):
            return node.scalar.logical == .none ? .bigint : type
        case (_, .enumeration, .enumeration):
            let known = Set(other.symbols)
            schema.nodes[index].symbols = node.symbols.map {
                known.contains($0) ? $0 : other.defaultSymbol ?? $0
            }
        default:
            schema.nodes[index].scalar = Self.meaning(of: node.scalar, as: other.scalar, in: type)
        }
        return type
    }

    /// A plain `int` can hold days, and a plain `long` milliseconds.
    private static func meaning(
        of stored: WireSchema.Scalar, as wanted: WireSchema.Scalar, in type: SQLType
    ) -> WireSchema.Scalar {
        guard stored.logical == .none else { return stored }
        var result = stored
        if wanted.logical != .none, wanted.kind == stored.kind, wanted.size == stored.size {
            result = wanted
        } else if type == .date, stored.kind == .int {
            result.logical = .date
        } else if type.isTimestamp, stored.kind == .long {
            result.logical = .timestamp
            result.scale = 3
        }
        return result
    }

    private mutating func bind(
        fields: [SQLField], to record: WireSchema.Node, as wanted: WireSchema.Node
    ) throws -> [SQLField] {
        let visible = NameIndex(wanted.fields.map { options.folded($0.name) })
        let places = NameIndex(record.fields.map(\.name))

        return try fields.map { field in
            let matches = visible[options.folded(field.name)].map { wanted.fields[$0] }
            guard let match = matches.first else { return Self.absent(field) }
            guard matches.count == 1 else {
                throw SchemaError(
                    "the column '\(field.name)' matches both '\(match.name)' and "
                        + "'\(matches[1].name)'; set spark.sql.caseSensitive to true")
            }
            guard let stored = places[match.name].first.map({ record.fields[$0] }),
                stored.source != .defaultValue || stored.defaultValue != nil
            else {
                throw SchemaError(
                    "the file has no field '\(match.name)'; give it a default in avroSchema")
            }

            do {
                return SQLField(stored.name, try bind(field.type, to: stored.type, as: match.type))
            } catch let error as SchemaError { throw error.inside(field.name) }
        }
    }

    /// A union is a struct with one field for each of the expected branches, in their order.
    private mutating func bind(
        members: [SQLField], to branches: [Int], as choices: [Int]
    ) throws -> [SQLField] {
        guard members.count == choices.count else {
            throw SchemaError(
                "the union has \(choices.count) types; declare a struct with a field for each")
        }

        return try zip(members, choices).map { member, choice in
            guard let branch = counterpart(of: choice, among: branches),
                let position = branches.firstIndex(of: branch)
            else { return Self.absent(member) }
            let name = branches.count == 1 ? schema.nodes[branch].label : "member\(position)"
            return SQLField(name, try bind(member.type, to: branch, as: choice))
        }
    }

    private func counterpart(of choice: Int, among branches: [Int]) -> Int? {
        let wanted = expected.nodes[choice]
        return branches.first {
            let node = schema.nodes[$0]
            return node.kind == wanted.kind
                && (node.name == wanted.name || wanted.aliases.contains(node.name))
        }
    }

    /// The field under a name that no file has, so that it is NULL.
    private static func absent(_ field: SQLField) -> SQLField {
        SQLField("\0" + field.name, field.type)
    }
}
