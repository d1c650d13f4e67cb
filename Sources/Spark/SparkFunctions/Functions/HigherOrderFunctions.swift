package import SQLValues

/// Spark's functions that take lambda functions, such as `transform` and `aggregate`.
package enum HigherOrderFunctions {
    /// A lambda function whose body is bound when the types of its variables are known.
    package struct Lambda {
        package typealias Bind = ([BoundExpression]) throws(ScriptError) -> BoundExpression

        /// Nil for an expression in place of a lambda function. It uses no variables.
        let variableCount: Int?
        /// The number of variables of the enclosing lambda functions.
        let firstVariable: Int
        let bind: Bind

        package init(variableCount: Int?, firstVariable: Int, bind: @escaping Bind) {
            self.variableCount = variableCount
            self.firstVariable = firstVariable
            self.bind = bind
        }
    }

    /// The number of values before the lambda functions, and the number of those.
    private static let shapes: [String: (values: Int, lambdas: ClosedRange<Int>)] = [
        "TRANSFORM": (1, 1...1), "FILTER": (1, 1...1), "EXISTS": (1, 1...1), "FORALL": (1, 1...1),
        "AGGREGATE": (2, 1...2), "REDUCE": (2, 1...2), "ZIP_WITH": (2, 1...1),
        "ARRAY_SORT": (1, 1...1), "MAP_FILTER": (1, 1...1), "TRANSFORM_KEYS": (1, 1...1),
        "TRANSFORM_VALUES": (1, 1...1), "MAP_ZIP_WITH": (2, 1...1),
    ]

    package static var names: [String] { Array(shapes.keys) }

    /// - Parameter name: in upper case.
    package static func exists(_ name: String) -> Bool { shapes[name] != nil }

    /// The number of arguments before the lambda functions.
    package static func valueCount(of name: String) -> Int { shapes[name]?.values ?? 0 }

    /// A variable of a lambda function. It refers to the nearest one that declares the number.
    package static func variable(_ number: Int, _ type: SQLType) -> BoundExpression {
        Kernel.lambdaVariable.call([.literal(.integer(Int64(number)), .int)], type)
    }

    /// The array of the body's values for all elements.
    package static func transform(
        _ array: BoundExpression, variable: BoundExpression, body: BoundExpression
    ) -> BoundExpression {
        Kernel.transform.call(
            [array, Kernel.lambda.call([body, variable], body.type)], .array(body.type))
    }

    /// Checks a call, and binds its lambda functions.
    package static func resolve(
        _ name: String, _ values: [BoundExpression], _ lambdas: [Lambda], in settings: QuerySettings
    ) throws(ScriptError) -> BoundExpression {
        let call = FunctionCall(name: name, written: name, operands: values, settings: settings)
        guard let shape = shapes[name], values.count == shape.values,
            shape.lambdas.contains(lambdas.count)
        else {
            throw ScriptError(
                "[WRONG_NUM_ARGS.WITHOUT_SUGGESTION] \(name.lowercased()) takes "
                    + (shapes[name]?.values == 2 ? "two values" : "one value")
                    + " and then a lambda function, such as x -> x + 1.")
        }
        let isOfMaps = name.hasPrefix("MAP_") || name.hasPrefix("TRANSFORM_")
        return isOfMaps ? try call.overMaps(lambdas[0]) : try call.overArrays(lambdas)
    }
}

extension FunctionCall {
    fileprivate typealias Lambda = HigherOrderFunctions.Lambda

    fileprivate func overArrays(_ lambdas: [Lambda]) throws(ScriptError) -> BoundExpression {
        let element = try elementType(of: 0)
        let lambda = lambdas[0]
        let indexed = lambda.variableCount == 2 ? [element, .int] : [element]
        switch name {
        case "TRANSFORM":
            let function = try bind(lambda, indexed)
            return Kernel.transform.call(operands + [function], .array(function.type))
        case "FILTER":
            let test = try bind(lambda, indexed, giving: .boolean)
            return Kernel.filter.call(operands + [test], .array(element))
        case "EXISTS", "FORALL":
            let test = try bind(lambda, [element], giving: .boolean)
            return (name == "EXISTS" ? Kernel.exists : .forAll).call(operands + [test], .boolean)
        case "ARRAY_SORT":
            let order = try bind(lambda, [element, element], giving: .int)
            return Kernel.sortWithComparator.call(operands + [order], .array(element))
        case "ZIP_WITH":
            let function = try bind(lambda, [element, try elementType(of: 1)])
            return Kernel.zipWith.call(operands + [function], .array(function.type))
        default:
            let state = operands[1].type
            var functions = [try bind(lambda, [state, element], giving: state)]
            if lambdas.count == 2 { functions.append(try bind(lambdas[1], [state])) }
            return Kernel.reduce.call(operands + functions, functions[functions.count - 1].type)
        }
    }

    fileprivate func overMaps(_ lambda: Lambda) throws(ScriptError) -> BoundExpression {
        guard case .map(let key, let value) = operands[0].type else { throw mismatch(0, "a map") }
        switch name {
        case "MAP_FILTER":
            let test = try bind(lambda, [key, value], giving: .boolean)
            return Kernel.mapFilter.call(operands + [test], operands[0].type)
        case "TRANSFORM_KEYS":
            let function = try bind(lambda, [key, value])
            return Kernel.transformKeys.call(
                operands + [function], .map(key: function.type, value: value))
        case "TRANSFORM_VALUES":
            let function = try bind(lambda, [key, value])
            return Kernel.transformValues.call(
                operands + [function], .map(key: key, value: function.type))
        default:
            guard case .map(let otherKey, let other) = operands[1].type,
                let common = Functions.commonType(key, otherKey, in: settings)
            else { throw mismatch(1, "a map with keys of type \(key.sparkName)") }
            let maps = try zip(operands, [value, other]).map { map, value throws(ScriptError) in
                try Functions.cast(map, to: .map(key: common, value: value), in: settings)
            }
            let function = try bind(lambda, [common, value, other])
            return Kernel.mapZipWith.call(
                maps + [function], .map(key: common, value: function.type))
        }
    }

    /// - Returns: a `LAMBDA` call, whose operands are the body and then the variables.
    private func bind(
        _ lambda: Lambda, _ types: [SQLType], giving result: SQLType? = nil
    ) throws(ScriptError) -> BoundExpression {
        if let count = lambda.variableCount, count != types.count {
            throw ScriptError(
                "[INVALID_LAMBDA_FUNCTION_CALL.NUM_ARGS_MISMATCH] The lambda function of "
                    + "\(name.lowercased()) has \(count) variables. Give it "
                    + "\(types.count).")
        }
        let variables = types.enumerated().map {
            HigherOrderFunctions.variable(lambda.firstVariable + $0, $1)
        }
        var body = try lambda.bind(variables)
        if let result {
            // The names of struct fields may differ.
            var isRenamed = false
            if case .row = result, case .row = body.type {
                isRenamed = body.type.children == result.children
            }
            guard isRenamed || Functions.commonType(result, body.type, in: settings) == result,
                body.type != .string || result == .string
            else {
                throw ScriptError(
                    "[DATATYPE_MISMATCH.UNEXPECTED_INPUT_TYPE] The lambda function of "
                        + "\(name.lowercased()) must give \(result.sparkName), not "
                        + "\(body.type.sparkName). Cast its result or the initial value.")
            }
            body = try Functions.cast(body, to: result, in: settings)
        }
        return Kernel.lambda.call([body] + variables, body.type)
    }
}

extension Functions {
    /// A nested value as another type with the same encoding, such as an array as a struct.
    package static func retyped(_ value: BoundExpression, as type: SQLType) -> BoundExpression {
        Kernel.retyped.call([value], type)
    }
}

extension Kernel {
    fileprivate static let retyped = Kernel("RETYPED", traits: .neverFails) { _ in
        { $0.set(text: $0.text(0)) }
    }
}
