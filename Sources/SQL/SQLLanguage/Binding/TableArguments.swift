/// The arguments of a learning or graph function by parameter. Each accessor checks one, and
/// returns nil if an optional one is absent.
struct TableArguments {
    let function: AnalyticsFunction
    /// Where the function's name is.
    let position: SourcePosition?
    private var given: [String: TableArgumentSyntax] = [:]
    /// Binds constants.
    private let constants: SelectBinder

    init(
        _ list: [TableArgumentSyntax], of function: AnalyticsFunction, at position: SourcePosition?,
        binder: QueryBinder
    ) throws(ScriptError) {
        self.function = function
        self.position = position
        constants = SelectBinder(binder, QueryBinder.singleRow, at: position)
        let parameters = function.positional + function.options
        for (index, argument) in list.enumerated() {
            let parameter: String
            if let name = argument.name {
                guard
                    let known = parameters.first(where: {
                        $0.uppercased() == name.text.uppercased()
                    })
                else {
                    throw .unknown(
                        "\(function.rawValue) argument", name.text, among: function.options,
                        at: name.position)
                }
                parameter = known
            } else if index < function.positional.count, index == 0 || list[index - 1].name == nil {
                parameter = parameters[index]
            } else {
                throw ScriptError(
                    "argument \(index + 1) of \(function.rawValue) requires a name, as in "
                        + "\(function.options[0]) => value", at: argument.position)
            }
            guard given.updateValue(argument, forKey: parameter) == nil else {
                throw ScriptError(
                    "the argument '\(parameter)' of \(function.rawValue) is given twice",
                    at: argument.name?.position)
            }
        }
        if let missing = function.positional.first(where: { given[$0] == nil }) {
            throw ScriptError(
                "\(function.rawValue) requires the argument '\(missing)'; write \(function.usage)",
                at: position)
        }
    }

    private var isSpark: Bool { constants.binder.isSpark }

    /// An example of an array in the dialect's syntax.
    private func array(_ elements: String) -> String {
        isSpark ? "array(\(elements))" : "ARRAY[\(elements)]"
    }

    func has(_ name: String) -> Bool { given[name] != nil }

    /// An error at an argument.
    func error(_ name: String, _ problem: String, at place: SourcePosition? = nil) -> ScriptError {
        ScriptError(
            "the argument '\(name)' of \(function.rawValue) \(problem)",
            at: place ?? given[name]?.position ?? position)
    }

    func refuse(_ name: String, with other: String) throws(ScriptError) {
        guard has(name), has(other) else { return }
        throw error(name, "cannot be combined with '\(other)'; remove one of them")
    }

    // MARK: Tables and columns

    func table(_ name: String) throws(ScriptError) -> TableSyntax {
        if let argument = given[name] {
            if case .table(let table) = argument.value { return table }
            if case .expression(let value) = argument.value,
                case .scalarQuery(let query) = value.kind
            {
                return TableSyntax(kind: .query(query), position: argument.position)
            }
        }
        throw error(name, "must be TABLE and the name of a table or view; write \(function.usage)")
    }

    /// - Parameter roles: what the columns are; those after the first `required` are optional.
    func descriptor(
        _ name: String, _ roles: [String], required: Int = 1
    ) throws(ScriptError) -> [Identifier] {
        guard let argument = given[name] else { return [] }
        if case .descriptor(let names) = argument.value,
            (required...roles.count).contains(names.count)
        {
            return names
        }
        let forms = (required...roles.count).map {
            "DESCRIPTOR(\(roles[..<$0].joined(separator: ", ")))"
        }
        throw error(name, "must be \(forms.joined(separator: " or "))")
    }

    // MARK: Constants

    private func syntax(_ name: String, _ wanted: String) throws(ScriptError) -> ExpressionSyntax? {
        guard let argument = given[name] else { return nil }
        guard case .expression(let syntax) = argument.value else {
            throw error(name, "must be \(wanted)")
        }
        return syntax
    }

    /// The value of a literal that converts to a type without loss.
    private func literal(
        _ syntax: ExpressionSyntax, of name: String, _ type: SQLType, _ wanted: String
    ) throws(ScriptError) -> SQLValue {
        var found = "is not a literal"
        if case .name = syntax.kind {
            found = "is a name"
        } else {
            var value = try constants.bind(syntax, in: .values)
            if isSpark, let constant = Functions.constant(value, in: constants.settings) {
                value = .literal(constant, value.type)
            }
            if isSpark, type.isDayTimeInterval, let text = value.literalValue?.stringValue,
                let length = try SparkInterval(parsing: text).fixedMicroseconds
            {
                return .integer(length)
            }
            if value.literalValue == .null {
                found = "is NULL"
            } else if Functions.commonType(value.type, type) != type {
                found = "is \(value.type)"
            } else if let literal = value.literalValue {
                return try Functions.cast(value, to: type).literalValue ?? literal
            }
        }
        throw error(name, "must be \(wanted), but \(found)", at: syntax.position)
    }

    func value(_ name: String, _ type: SQLType, _ wanted: String) throws(ScriptError) -> SQLValue? {
        guard let syntax = try syntax(name, wanted) else { return nil }
        return try literal(syntax, of: name, type, wanted)
    }

    func integer(
        _ name: String, in range: ClosedRange<Int> = 1...Int(Int32.max)
    ) throws(ScriptError) -> Int? {
        let wanted = "an integer from \(range.lowerBound) to \(range.upperBound)"
        guard let value = try value(name, .bigint, wanted)?.integerValue else { return nil }
        guard range.contains(Int(value)) else {
            throw error(name, "must be \(wanted), but is \(value)")
        }
        return Int(value)
    }

    func boolean(_ name: String) throws(ScriptError) -> Bool? {
        try value(name, .boolean, "TRUE or FALSE").map { $0 == .boolean(true) }
    }

    /// One of some strings, ignoring letter case.
    func choice(_ name: String, _ choices: [String]) throws(ScriptError) -> String? {
        let wanted = choices.map(\.quotedLiteral).joined(separator: " or ")
        guard let text = try value(name, .string, wanted)?.stringValue else { return nil }
        guard let choice = choices.first(where: { $0.uppercased() == text.uppercased() }) else {
            throw error(name, "must be \(wanted), but is \(String(text.prefix(60)).quotedLiteral)")
        }
        return choice
    }

    /// The milliseconds of an interval.
    func duration(_ name: String) throws(ScriptError) -> Int64? {
        let wanted = "a positive interval of whole milliseconds, such as INTERVAL '1' MINUTE"
        guard let value = try value(name, .dayToSecond, wanted)?.integerValue else {
            return nil
        }
        guard value > 0, value.isMultiple(of: 1000) else { throw error(name, "must be \(wanted)") }
        return value / 1000
    }

    /// The finite numbers that an argument accepts.
    enum Bounds: String {
        case any = "a finite number"
        case positive = "a number above 0"
        case nonNegative = "a number of at least 0"
        case fraction = "a number from 0 to 1"

        func contains(_ value: Double) -> Bool {
            switch self {
            case .any: value.isFinite
            case .positive: value > 0 && value.isFinite
            case .nonNegative: value >= 0 && value.isFinite
            case .fraction: value >= 0 && value <= 1
            }
        }
    }

    private func number(
        _ syntax: ExpressionSyntax, of name: String, _ bounds: Bounds, _ wanted: String
    ) throws(ScriptError) -> Double {
        guard case .real(let value) = try literal(syntax, of: name, .double, wanted) else {
            throw error(name, "must be \(wanted)", at: syntax.position)
        }
        guard bounds.contains(value) else {
            throw error(name, "must be \(wanted), but is \(value)", at: syntax.position)
        }
        return value
    }

    func number(_ name: String, _ bounds: Bounds) throws(ScriptError) -> Double? {
        guard let syntax = try syntax(name, bounds.rawValue) else { return nil }
        return try number(syntax, of: name, bounds, bounds.rawValue)
    }

    private func elements(
        _ syntax: ExpressionSyntax, of name: String, _ wanted: String
    ) throws(ScriptError) -> [ExpressionSyntax] {
        if isSpark, case .call(let call) = syntax.kind, call.name.text.uppercased() == "ARRAY",
            !call.arguments.isEmpty
        {
            return call.arguments
        }
        guard case .operation("ARRAY", let items) = syntax.kind, !items.isEmpty else {
            throw error(name, "must be \(wanted)", at: syntax.position)
        }
        return items
    }

    func numbers(_ name: String, _ bounds: Bounds) throws(ScriptError) -> [Double]? {
        let wanted =
            "an array such as \(array("1, 2.5")) in which each element is \(bounds.rawValue)"
        guard let syntax = try syntax(name, wanted) else { return nil }
        return try elements(syntax, of: name, wanted).map { item throws(ScriptError) in
            try number(item, of: name, bounds, wanted)
        }
    }

    /// Arrays of numbers that have the same size.
    func matrix(_ name: String) throws(ScriptError) -> [[Double]]? {
        let wanted = "arrays of numbers, such as " + array("\(array("0, 0")), \(array("5, 5"))")
        guard let syntax = try syntax(name, wanted) else { return nil }
        var rows: [[Double]] = []
        for row in try elements(syntax, of: name, wanted) {
            let values = try elements(row, of: name, wanted).map { item throws(ScriptError) in
                try number(item, of: name, .any, wanted)
            }
            if let size = rows.first?.count, values.count != size {
                let problem = "must have arrays of one size, but has \(size) and \(values.count)"
                throw error(name, problem, at: row.position)
            }
            rows.append(values)
        }
        return rows
    }
}
