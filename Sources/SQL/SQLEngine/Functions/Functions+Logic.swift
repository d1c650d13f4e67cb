internal import SQLValues

// Comparisons, logic and conditional expressions.
extension Functions {
    static func logic(_ call: FunctionCall) throws(ScriptError) -> BoundExpression? {
        let (name, operands) = (call.name, call.operands)
        switch name {
        case "AND", "OR":
            return .call(name, try call.converted(operands.map { _ in .boolean }), .boolean)
        case "NOT", "IS TRUE", "IS FALSE":
            return .call(name, try call.converted([.boolean]), .boolean)
        case "IS NULL":
            try call.expect(1...1)
            return .call(name, operands, .boolean)
        case "=", "<>", "<", "<=", ">", ">=", "IS NOT DISTINCT FROM":
            try call.expect(2...2)
            return try compare(name, operands[0], operands[1])
        case "BETWEEN":
            try call.expect(3...3)
            return try sharing(operands[0]) { value throws(ScriptError) in
                .all([try compare(">=", value, operands[1]), try compare("<=", value, operands[2])])
            }
        case "IN":
            try call.expect(2...Int.max)
            return try membership(of: operands[0], in: Array(operands.dropFirst()))
        case "CASE", "IF":
            try call.expect(3...(name == "IF" ? 3 : .max))
            return try choice(operands, in: name)
        case "SIMPLE CASE":
            try call.expect(4...Int.max)
            return try sharing(operands[0]) { value throws(ScriptError) in
                var branches = Array(operands.dropFirst())
                for index in stride(from: 0, to: branches.count - 1, by: 2) {
                    branches[index] = try compare("=", value, branches[index])
                }
                return try choice(branches, in: "CASE")
            }
        case "NULLIF":
            try call.expect(2...2)
            return try sharing(operands[0]) { value throws(ScriptError) in
                try choice(
                    [compare("=", value, operands[1]), .literal(.null, .null), value], in: name)
            }
        case "COALESCE", "IFNULL", "GREATEST", "LEAST":
            try call.expect(name == "IFNULL" ? 2...2 : 1...SQLLimits.columns)
            let (values, type) = try unify(operands, in: name)
            if type.isNested, name == "GREATEST" || name == "LEAST" {
                throw ScriptError("\(name) cannot order values of type \(type)")
            }
            return .call(name == "IFNULL" ? "COALESCE" : name, values, type)
        default: return nil
        }
    }

    /// Lets `body` use a value several times. `LET` computes a costly value once, and `LET_VALUE`
    /// refers to the value of the nearest `LET`.
    private static func sharing(
        _ value: BoundExpression, _ body: (BoundExpression) throws(ScriptError) -> BoundExpression
    ) throws(ScriptError) -> BoundExpression {
        guard value.size > 8 || !value.isDeterministic else { return try body(value) }
        let result = try body(.call("LET_VALUE", [], value.type))
        return .call("LET", [value, result], result.type)
    }

    private static func compare(
        _ name: String, _ left: BoundExpression, _ right: BoundExpression
    ) throws(ScriptError) -> BoundExpression {
        if name == "=" || name == "<>", left.kind == .call("ROW"), right.kind == .call("ROW"),
            left.operands.count == right.operands.count
        {
            let tests = try left.operands.indices.map { index throws(ScriptError) in
                try compare(name, left.operands[index], right.operands[index])
            }
            return .call(name == "=" ? "AND" : "OR", tests, .boolean)
        }
        let operands = [
            try comparable(left, with: right.type), try comparable(right, with: left.type),
        ]
        if operands[0].type.isNested, !["=", "<>", "IS NOT DISTINCT FROM"].contains(name) {
            throw ScriptError("\(name) cannot order values of type \(operands[0].type)")
        }
        return .call(name, operands, .boolean)
    }

    /// Converts one side of a comparison. The sides may still differ in the precision of a
    /// timestamp, and in the scale of decimals that have no exact common type.
    private static func comparable(
        _ value: BoundExpression, with other: SQLType
    ) throws(ScriptError) -> BoundExpression {
        if value.type == .string, other.isTemporal {
            return try cast(value, to: other == .date ? .date : other.withTimePrecision(6))
        }
        if value.type.isTemporal, other == .string { return value }
        guard let type = commonType(value.type, other) else {
            throw ScriptError("cannot compare \(value.type) with \(other); convert one with CAST")
        }
        if value.type.isTimestamp, value.type.isInstant == type.isInstant { return value }
        if type.storage == .decimal, type.scale < max(value.type.scale, other.scale) {
            return try cast(value, to: .decimal(precision: 38, scale: value.type.scale))
        }
        return try cast(value, to: type)
    }

    private static func membership(
        of value: BoundExpression, in list: [BoundExpression]
    ) throws(ScriptError) -> BoundExpression {
        let type = list.reduce(value.type) { commonType($0, $1.type) ?? $0 }
        if list.count > 1, !type.isNested, list.allSatisfy({ $0.literalValue != nil }) {
            let operands = try ([value] + list).map { item throws(ScriptError) in
                try comparable(item, with: type)
            }
            if operands.dropFirst().allSatisfy({
                $0.literalValue != nil && $0.type.scale == operands[0].type.scale
                    && $0.type.storage == operands[0].type.storage
            }) {
                return .call("IN", operands, .boolean)
            }
        }
        func anyEqual(_ value: BoundExpression) throws(ScriptError) -> BoundExpression {
            let tests = try list.map { item throws(ScriptError) in try compare("=", value, item) }
            return tests.count == 1 ? tests[0] : .call("OR", tests, .boolean)
        }
        return try value.kind == .call("ROW") || list.count == 1
            ? anyEqual(value) : sharing(value, anyEqual)
    }

    /// - Parameter operands: conditions and results in turn, then the default result.
    private static func choice(
        _ operands: [BoundExpression], in name: String
    ) throws(ScriptError) -> BoundExpression {
        var operands = operands
        let conditions = stride(from: 0, to: operands.count - 1, by: 2)
        for index in conditions {
            guard commonType(operands[index].type, .boolean) != nil else {
                throw ScriptError(
                    "a condition of \(name) must be BOOLEAN, not \(operands[index].type)")
            }
            operands[index] = try cast(operands[index], to: .boolean)
        }
        let places = conditions.map { $0 + 1 } + [operands.count - 1]
        let (results, type) = try unify(places.map { operands[$0] }, in: name)
        for (place, result) in zip(places, results) { operands[place] = result }
        return .call("CASE", operands, type)
    }
}
