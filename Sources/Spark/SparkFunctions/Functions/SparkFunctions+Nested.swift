internal import MillraceStreams
internal import SQLValues

// Structs, maps, and access to the parts of nested values.
extension SparkFunctions {
    static let nested: [ScalarFunction] = structs + maps + items

    private static let structs: [ScalarFunction] = [
        .spark("STRUCT", "ROW") { call throws(ScriptError) in
            try call.expect(0...SQLLimits.columns)
            return row(call.operands.enumerated().map { ("col\($0 + 1)", $1) })
        },
        .spark("NAMED_STRUCT") { call throws(ScriptError) in
            try call.expectPairs()
            let fields = try stride(from: 0, to: call.operands.count, by: 2).map {
                index throws(ScriptError) in
                (try call.constantText(index), call.operands[index + 1])
            }
            return row(fields)
        },
        .spark("WITH_FIELD") { call throws(ScriptError) in
            try call.expect(3...3)
            return try updating(call, to: call.operands[2])
        },
        .spark("DROP_FIELD") { call throws(ScriptError) in
            try call.expect(2...2)
            return try updating(call, to: nil)
        },
    ]

    private static func row(_ fields: [(name: String, value: BoundExpression)]) -> BoundExpression {
        Kernel.row.call(fields.map(\.value), .row(fields.map { SQLField($0.name, $0.value.type) }))
    }

    /// Replaces, adds or drops the field at a path such as `a.b`.
    private static func updating(
        _ call: FunctionCall, to value: BoundExpression?
    ) throws(ScriptError) -> BoundExpression {
        var path = [""]
        var isQuoted = false
        for letter in try call.constantText(1) {
            if letter == "`" {
                isQuoted.toggle()
            } else if letter == ".", !isQuoted {
                path.append("")
            } else {
                path[path.count - 1].append(letter)
            }
        }
        func update(_ old: BoundExpression, _ depth: Int) throws(ScriptError) -> BoundExpression {
            guard case .row(let fields) = old.type else {
                throw call.mismatch(0, "a struct with that path")
            }
            let name = path[depth]
            let isLast = depth == path.count - 1
            var result = [(name: String, value: BoundExpression)]()
            var isFound = false
            for (index, field) in fields.enumerated() {
                let part = BoundExpression(.field(index), [old], type: field.type)
                guard call.settings.folded(field.name) == call.settings.folded(name) else {
                    result.append((field.name, part))
                    continue
                }
                isFound = true
                if let new = isLast ? value : try update(part, depth + 1) {
                    result.append((name, new))
                }
            }
            guard isFound || isLast else { throw noField(name, in: fields) }
            if !isFound, let value { result.append((name, value)) }
            guard !result.isEmpty else {
                throw ScriptError(
                    "[DATATYPE_MISMATCH.CANNOT_DROP_ALL_FIELDS] a struct without fields is not "
                        + "supported; keep a field"
                )
            }
            let new = row(result)
            return Kernel.choice.call(
                [try flink("IS NULL", [old]), .null(new.type), new], new.type)
        }
        return try update(call.operands[0], 0)
    }

    private static func noField(_ name: String, in fields: [SQLField]) -> ScriptError {
        let names = fields.prefix(20).map(\.name.quotedName).joined(separator: ", ")
        return ScriptError("[FIELD_NOT_FOUND] No such struct field \(name.quotedName) in \(names).")
    }

    // MARK: Maps

    private static let maps: [ScalarFunction] = [
        .spark("MAP") { call throws(ScriptError) in
            try call.expectPairs()
            let starts = stride(from: 0, to: call.operands.count, by: 2)
            let (keys, key) = try call.unify(starts.map { call.operands[$0] })
            let (values, value) = try call.unify(starts.map { call.operands[$0 + 1] })
            guard !keys.isEmpty else { return .literal(.list([]), .map(key: key, value: value)) }
            let entries = Kernel.row.call(
                zip(keys, values).flatMap { [$0, $1] }, .map(key: key, value: value))
            return Functions.folded(try call.checkedMap(entries), in: call.settings)
        },
        ofMap("MAP_KEYS"), ofMap("MAP_VALUES"), ofMap("MAP_ENTRIES"),
        .spark("MAP_CONTAINS_KEY") { call throws(ScriptError) in
            try call.expect(2...2)
            return try call.resolve(
                "ARRAY_CONTAINS",
                [try call.resolve("MAP_KEYS", [call.operands[0]]), call.operands[1]])
        },
        .spark("MAP_FROM_ARRAYS") { call throws(ScriptError) in
            try call.expect(2...2)
            let type = SQLType.map(
                key: try call.elementType(of: 0), value: try call.elementType(of: 1))
            return try call.checkedMap(interleaved.call(call.operands, type))
        },
        .spark("MAP_FROM_ENTRIES") { call throws(ScriptError) in
            try call.expect(1...1)
            guard case .row(let fields) = try call.elementType(of: 0), fields.count == 2 else {
                throw call.mismatch(0, "an array of structs with two fields")
            }
            return try call.checkedMap(
                flattened.call(call.operands, .map(key: fields[0].type, value: fields[1].type)))
        },
        .spark("MAP_CONCAT") { call throws(ScriptError) in
            guard !call.operands.isEmpty else {
                return .literal(.list([]), .map(key: .string, value: .string))
            }
            let (values, type) = try call.unify(call.operands)
            guard case .map = type else { throw call.mismatch(0, "a map") }
            return try call.checkedMap(concatenated.call(values, type))
        },
    ]

    private static let flattened = Kernel("MAP_FROM_ENTRIES") { $0.flinkFunction("FLATTEN") }
    private static let concatenated = Kernel("MAP_CONCAT") { $0.flinkFunction("ARRAY_CONCAT") }

    private static let interleaved = Kernel("MAP_FROM_ARRAYS") { site in
        site.building { call, output in
            var keys = call.values(0)
            var values = call.values(1)
            while !keys.isEmpty, let value = values.next(), let key = keys.next() {
                output.append(raw: key.bytes)
                output.append(raw: value.bytes)
            }
            guard keys.isEmpty, values.isEmpty else {
                throw DataError(
                    "the keys and the values of map_from_arrays must have the same length")
            }
        }
    }

    fileprivate static let keyCheck = Kernel("CHECK KEYS") { site in
        let type = site.type.children[0]
        let shown = SparkText(zone: site.frame.zone, isForDisplay: true)
        let seen = ElementSet()
        let hasReals = type.hasReals
        let form = ComparableForm(type)
        let output = ValueWriter()
        return { [frame = site.frame] call in
            // As in Spark, a key has no negative zero.
            var entries = call.text(0)
            if hasReals {
                output.reset()
                for (index, part) in call.values(0).enumerated() {
                    output.append(raw: index % 2 == 0 ? form.value(part.bytes) : part.bytes)
                }
                entries = output.bytes
            }
            seen.removeAll()
            for (index, key) in EncodedValues(entries).enumerated() where index % 2 == 0 {
                if key.isNull {
                    throw DataError("[NULL_MAP_KEY] a map key cannot be NULL; use coalesce")
                }
                guard !seen.insert(key) else { continue }
                var reader = ValueReader(key.bytes)
                throw DataError(
                    "[DUPLICATED_MAP_KEY] the map key "
                        + "\(shown.show(reader.value(type), type).prefix(60)) "
                        + "occurs more than once; remove the duplicates from the input")
            }
            if hasReals { try call.set(copying: entries, frame) } else { call.set(text: entries) }
        }
    }

    private static func ofMap(_ name: String) -> ScalarFunction {
        .spark(name) { call throws(ScriptError) in
            try call.expect(1...1)
            guard case .map = call.operands[0].type else { throw call.mismatch(0, "a map") }
            return try flink(name, call.operands)
        }
    }

    // MARK: Items

    private static let items: [ScalarFunction] = [
        item("ITEM", fromZero, .byMode), item("GET", fromZero, .null),
        item("ELEMENT_AT", fromOne, .byMode), item("TRY_ELEMENT_AT", fromOne, .null),
    ]

    private static let fromZero = Kernel("GET") { $0.element(countsFromOne: false) }
    private static let fromOne = Kernel("ELEMENT_AT") { $0.element(countsFromOne: true) }

    private static func item(_ name: String, _ kernel: Kernel, _ failure: Failure) -> ScalarFunction
    {
        .spark(name) { call throws(ScriptError) in
            try call.expect(2...2)
            let container = call.operands[0]
            switch container.type {
            case .map(let key, let value):
                guard !(key.isInteger && call.operands[1].type.isInteger) else {
                    let item = try flink("ITEM", call.operands)
                    let index = call.operands[1]
                    guard name == "ITEM", Functions.commonType(key, index.type) != key else {
                        return item
                    }
                    guard item.operands[1].literalValue == .null else {
                        return Kernel.narrowedItem.call(item.operands, value)
                    }

                    let narrowed = BoundExpression(.cast(orNull: true), [index], type: key)
                    return Kernel.narrowedItem.call([container, narrowed], value)
                }

                // Only brackets narrow the index to the type of the keys.
                let common = SparkCoercion.wider(
                    key, call.operands[1].type, isANSI: call.settings.isANSI, convertsText: false)
                let type = name == "ITEM" ? key : common ?? key
                let map = try call.cast(container, to: .map(key: type, value: value))
                return try flink("ITEM", [map, try call.operand(1, as: type)])
            case .row(let fields) where name == "ITEM":
                let wanted = try call.constantText(1)
                guard
                    let index = fields.firstIndex(where: {
                        call.settings.folded($0.name) == call.settings.folded(wanted)
                    })
                else { throw noField(wanted, in: fields) }
                return BoundExpression(.field(index), [container], type: fields[index].type)
            default:
                let type = try call.elementType(of: 0)
                let fails = BoundExpression.bool(failure.throwsError(in: call.settings))
                return kernel.call([container, try call.operand(1, as: .bigint), fails], type)
            }
        }
    }
}

extension FunctionCall {
    /// Fails for a map with a NULL key or a repeated key.
    func checkedMap(_ map: BoundExpression) throws(ScriptError) -> BoundExpression {
        guard !map.type.children[0].containsMap else {
            throw ScriptError(
                "[DATATYPE_MISMATCH.INVALID_MAP_KEY_TYPE] a map key cannot contain a map")
        }
        return SparkFunctions.keyCheck.call([map], map.type)
    }

    fileprivate func expectPairs() throws(ScriptError) {
        try expect(0...2 * SQLLimits.columns)
        guard operands.count % 2 == 1 else { return }
        throw ScriptError(
            "[WRONG_NUM_ARGS.WITHOUT_SUGGESTION] \(sparkName) takes an even number of "
                + "arguments, not "
                + "\(operands.count)")
    }
}

extension FunctionFactory {
    /// The third argument says whether a missing element is an error.
    fileprivate func element(countsFromOne: Bool) -> RowFunction {
        let storage = type.storage
        let offsets = frame.offsets(in: operands[0])
        return { call in
            var index = call.count(1)
            if countsFromOne {
                guard index != 0 else { throw DataError.indexOfZero }
                index += index > 0 ? -1 : offsets.count(in: call.text(0))
            }
            var reader = offsets.reader(at: index, of: call.text(0))
            if !reader.isAtEnd { return call.set(from: &reader, storage) }
            guard call.integer(2) != 0 else { return }
            throw DataError.ansi(
                countsFromOne ? "INVALID_ARRAY_INDEX_IN_ELEMENT_AT" : "INVALID_ARRAY_INDEX",
                "the index \(call.integer(1)) is out of bounds for an array of "
                    + "\(call.values(0).count) elements",
                use: countsFromOne ? "try_element_at" : "get")
        }
    }
}
