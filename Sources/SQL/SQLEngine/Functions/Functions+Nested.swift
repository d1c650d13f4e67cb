internal import Glibc
internal import MillraceStreams
internal import SQLValues

// Functions of ROW, ARRAY and MAP values.
extension Functions {
    static let nested: [ScalarFunction] = [
        .shared(.row, isOperator: true, .row),
        .function("ARRAY", .array, traits: .acceptsNull) { $0.constructor() },
        .function("MAP", .map, traits: .acceptsNull) { $0.constructor(isMap: true) },
        .function("NAMED_STRUCT", .namedFields, traits: .acceptsNull) { $0.constructor() },
        .function(
            "CARDINALITY", aliases: ["SIZE", "ARRAY_SIZE"], .cardinality, traits: .neverFails
        ) { site in
            let width = Int64(max(site.operands[0].type.children.count, 1))
            let counter = ValueCounter()
            return { $0.set(integer: counter.count(in: $0.text(0)) / width) }
        },
        .function("ITEM", isOperator: true, .item) { $0.item() },
    ]
}

/// Counts encoded values. The rows of a window's partition repeat one large array, and comparing
/// it is faster than counting it again.
private final class ValueCounter {
    private static var largeBytes: Int { 1024 }

    private let last = ValueWriter()
    private var lastCount: Int64 = 0

    func count(in values: Bytes) -> Int64 {
        guard values.count >= Self.largeBytes else { return Self.walk(values) }

        if !isLast(values) {
            last.reset().append(raw: values)
            lastCount = Self.walk(values)
        }
        return lastCount
    }

    private func isLast(_ values: Bytes) -> Bool {
        guard values.count == last.count, let new = values.baseAddress,
            let old = last.bytes.baseAddress
        else { return false }
        return memcmp(new, old, values.count) == 0
    }

    private static func walk(_ values: Bytes) -> Int64 {
        var reader = ValueReader(values)
        var count: Int64 = 0
        while !reader.isAtEnd {
            reader.skip()
            count += 1
        }
        return count
    }
}

extension Kernel {
    static let row = Kernel("ROW", traits: .acceptsNull) { $0.constructor() }
}

extension TypingRule {
    fileprivate static let row = TypingRule { call, kernel throws(ScriptError) in
        try call.expect(1...SQLLimits.columns)
        let fields = call.operands.enumerated().map { SQLField("EXPR$\($0)", $1.type) }
        return kernel.call(call.operands, .row(fields))
    }

    fileprivate static let namedFields = TypingRule { call, kernel throws(ScriptError) in
        try call.expect(2...2 * SQLLimits.columns)
        let values = stride(from: 1, to: call.operands.count, by: 2).map { call.operands[$0] }
        let names = stride(from: 0, to: call.operands.count, by: 2).compactMap {
            call.operands[$0].type == .string ? call.operands[$0].literalValue?.stringValue : nil
        }
        guard Set(names).count * 2 == call.operands.count, names.count == values.count else {
            throw ScriptError(
                "NAMED_STRUCT requires different literal names and values in turn, as in "
                    + "NAMED_STRUCT('a', 1, 'b', 2)")
        }
        return kernel.call(values, .row(zip(names, values).map { SQLField($0, $1.type) }))
    }

    fileprivate static let array = TypingRule { call, kernel throws(ScriptError) in
        let (elements, type) = try Functions.unify(call.operands, in: "ARRAY")
        let values = elements.compactMap(\.literalValue)
        if values.count == elements.count { return .literal(.list(values), .array(type)) }
        try call.expect(1...SQLLimits.columns)
        return kernel.call(elements, .array(type))
    }

    fileprivate static let map = TypingRule { call, kernel throws(ScriptError) in
        try call.expect(2...2 * SQLLimits.columns)
        guard call.operands.count.isMultiple(of: 2) else {
            throw ScriptError("MAP requires keys and values in turn, as in MAP['a', 1, 'b', 2]")
        }
        let starts = stride(from: 0, to: call.operands.count, by: 2)
        let (keys, key) = try Functions.unify(
            starts.map { call.operands[$0] }, in: "the keys of MAP")
        let (values, value) = try Functions.unify(starts.map { call.operands[$0 + 1] }, in: "MAP")
        return kernel.call(zip(keys, values).flatMap { [$0, $1] }, .map(key: key, value: value))
    }

    fileprivate static let cardinality = TypingRule { call, kernel throws(ScriptError) in
        try call.expect(1...1)
        switch call.operands[0].type {
        case .array, .map, .null: return kernel.call(call.operands, .int)
        default: throw call.mismatch(0, "an ARRAY or a MAP")
        }
    }

    fileprivate static let item = TypingRule { call, kernel throws(ScriptError) in
        try call.expect(2...2)
        let container = call.operands[0]
        let index = call.operands[1]
        switch container.type {
        case .array(let element):
            guard index.type.isInteger || index.type == .null else {
                throw ScriptError("an array index must be an integer, not \(index.type)")
            }
            if let position = index.literalValue?.integerValue, position < 1 {
                throw ScriptError("the array index \(position) is invalid; indices start at 1")
            }
            return kernel.call([container, index], element)
        case .map(let key, let value):
            guard
                Functions.commonType(index.type, key) == key
                    || index.type.isInteger && key.isInteger
            else {
                throw ScriptError(
                    "the map's keys are \(key), not \(index.type)"
                        + Functions.missingCastAdvice(index.type, to: key))
            }
            return kernel.call(
                [container, try Functions.cast(index, to: key, orNull: true)], value)
        case .row(let fields):
            guard let name = index.literalValue?.stringValue else {
                throw ScriptError("a ROW has no index; select a field with a dot and its name")
            }
            guard let field = fields.firstIndex(where: { $0.name == name }) else {
                throw .unknown("field", name, among: fields.map(\.name), at: nil)
            }
            return BoundExpression(.field(field), [container], type: fields[field].type)
        default: throw ScriptError("[…] requires an ARRAY or a MAP, not \(container.type)")
        }
    }
}

extension FunctionFactory {
    fileprivate func item() -> RowFunction {
        let storage = type.storage
        let keyStorage = operands[1].type.storage
        let key = frame.scratch
        guard case .map = operands[0].type else {
            let offsets = frame.offsets(in: operands[0])
            return {
                var reader = offsets.reader(at: $0.count(1) - 1, of: $0.text(0))
                $0.set(from: &reader, storage)
            }
        }
        let equal = operands[1].type.equality()
        return {
            $0.append(1, keyStorage, to: key.reset())
            var reader = ValueReader($0.text(0))
            while !reader.isAtEnd, !equal(reader.skip(), key.bytes) { reader.skip() }
            $0.set(from: &reader, storage)
        }
    }

    fileprivate func constructor(isMap: Bool = false) -> RowFunction {
        let storages = operands.map(\.type.storage)
        let key = ValueWriter()
        let other = ValueWriter()
        let keys = stride(from: 0, to: operands.count, by: 2).map { operands[$0].literalValue }
        let mayRepeat = isMap && Set(keys.compactMap(\.self)).count < keys.count
        let equal = (operands.first?.type ?? .null).equality()
        // If a key repeats, its last value is used.
        func isReplaced(_ index: Int, _ call: RowCall) -> Bool {
            call.append(index, storages[0], to: key.reset())
            return stride(from: index + 2, to: storages.count, by: 2).contains {
                call.append($0, storages[0], to: other.reset())
                return equal(key.bytes, other.bytes)
            }
        }
        return { [frame] call in
            let output = frame.scratch.reset()
            for index in storages.indices where !mayRepeat || !isReplaced(index & ~1, call) {
                call.append(index, storages[index], to: output)
                try frame.checkSize(output.count)
            }
            try call.set(copying: output.bytes, frame)
        }
    }
}
