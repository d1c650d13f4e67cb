// How Spark compares names and finds fields, and its errors for unknown and ambiguous names.
extension SparkDialect {
    func folded(_ name: String) -> String { settings.folded(name) }

    private func places(in fields: [SQLField]) -> [String: [Int]] {
        if fields == widestStruct.fields { return widestStruct.places }
        let places = Dictionary(grouping: fields.indices) { folded(fields[$0].name) }
        if fields.count >= widestStruct.fields.count { widestStruct = (fields, places) }
        return places
    }

    /// A field of a struct, that field of each struct in an array, or a value of a map.
    func field(
        _ name: Identifier, of value: BoundExpression
    ) throws(ScriptError) -> BoundExpression {
        switch value.type {
        case .row(let fields):
            let found = places(in: fields)[folded(name.text)] ?? []
            guard let index = found.first, found.count == 1 else {
                throw ScriptError(
                    found.isEmpty
                        ? "[FIELD_NOT_FOUND] No such struct field \(name.text.quotedName) in "
                            + "\(fields.map(\.name).sparkList)."
                        : "[AMBIGUOUS_REFERENCE_TO_FIELDS] Ambiguous reference to the field "
                            + "\(name.text.quotedName). It appears \(found.count) times in the "
                            + "schema.", at: name.position)
            }
            return BoundExpression(.field(index), [value], type: fields[index].type)
        case .array(let element) where element.isRow:
            let variable = HigherOrderFunctions.variable(0, element)
            let body = try field(name, of: variable)
            return HigherOrderFunctions.transform(value, variable: variable, body: body)
                .written(as: WrittenCall("TRANSFORM", [value, body]))
        case .map:
            let key = BoundExpression.literal(.string(name.text), .string)
            return try Functions.resolve("ITEM", [value, key], in: settings)
                .written(as: WrittenCall("ITEM", [value, key]))
        default:
            let isProtobufTime =
                (value.type.isDayTimeInterval || value.type.isInstant)
                && ["seconds", "nanos"].contains(name.text)
            let fix =
                isProtobufTime
                ? "to get one from from_protobuf, set \(PinnedSetting.sparkTypes.rawValue)=false"
                : "parse JSON text with from_json()"
            throw ScriptError(
                "[INVALID_EXTRACT_BASE_FIELD_TYPE] Can't extract \(name.text.quotedName) from a "
                    + "value of type \(value.type.sparkName). It requires a struct, an array of "
                    + "structs or a map; \(fix).", at: name.position)
        }
    }

    func unknownColumn(_ parts: [Identifier], in scopes: [Scope]) -> ScriptError {
        let columns = scopes.flatMap(\.columns).filter { !$0.isMerged && !$0.isHidden }
        let near = parts.reversed().lazy.compactMap {
            ScriptError.nearest(to: $0.text, among: columns.map(\.name))
        }.first
        let choices = (columns.filter { $0.name == near } + columns.filter { $0.name != near })
            .prefix(5).map { parts.count > 1 ? $0.sparkText : $0.name.quotedName }
        return ScriptError(
            "[UNRESOLVED_COLUMN.\(choices.isEmpty ? "WITHOUT" : "WITH")_SUGGESTION] A column, "
                + "variable, or function parameter with name \(parts.sparkText) cannot be resolved."
                + (choices.isEmpty
                    ? ""
                    : " Did you mean one of the following? [\(choices.joined(separator: ", "))]."),
            at: parts[0].position)
    }

    /// Copies of one column do not make their name ambiguous.
    func checkUnambiguous(_ parts: [Identifier], among columns: [Scope.Column]) throws(ScriptError)
    {
        guard columns.contains(where: { $0.value != columns[0].value }) else { return }
        let isInOneTable = columns.allSatisfy { $0.table != nil && $0.table == columns[0].table }
        let advice =
            isInOneTable
            ? "Rename one column. After a UNION, even two copies of one column are not supported."
            : "Qualify it with the alias of its table, or rename one column."
        throw ScriptError(
            "[AMBIGUOUS_REFERENCE] Reference \(parts.sparkText) is ambiguous, could be: "
                + "[\(columns.map(\.sparkText).sorted().joined(separator: ", "))]. \(advice)",
            at: parts[0].position)
    }

    func joinColumn(named name: Identifier, in scope: Scope) throws(ScriptError) -> Scope.Column {
        // The first of several columns with the name is the key.
        let first = scope.columns.first {
            !$0.isHidden && !$0.isMerged && folded($0.name) == folded(name.text)
        }
        if let first { return first }
        if let found = try scope.find([name]) { return found.column }
        throw ScriptError(
            "[UNRESOLVED_USING_COLUMN_FOR_JOIN] USING column \(name.text.quotedName) must be on "
                + "both sides of the join, but one side has only "
                + "\(scope.columns.map(\.name).sparkList).")
    }
}

extension Scope.Column {
    fileprivate var sparkText: String {
        (table.map { "\($0.quotedName)." } ?? "") + name.quotedName
    }
}

extension [Identifier] {
    /// The parts of a name as Spark's errors write them.
    var sparkText: String { map(\.text.quotedName).joined(separator: ".") }
}

extension [String] {
    /// Names as Spark's errors list them.
    var sparkList: String { prefix(100).map(\.quotedName).joined(separator: ", ") }
}

extension SQLType {
    var isRow: Bool { if case .row = self { true } else { false } }
}
