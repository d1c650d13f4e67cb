internal import MillraceStreams
internal import SQLValues

// Functions and conversions of ROW, ARRAY and MAP values.
extension FunctionFactory {
    func nested() -> RowFunction? {
        switch name {
        case "ROW", "ARRAY", "MAP": return constructor()
        case "CARDINALITY":
            let width = Int64(max(operands[0].type.children.count, 1))
            return {
                var (reader, count) = (ValueReader($0.text(0)), Int64(0))
                while !reader.isAtEnd {
                    reader.skip()
                    count += 1
                }
                $0.set(integer: count / width)
            }
        case "ITEM":
            let (storage, keyStorage, key) = (type.storage, operands[1].type.storage, frame.scratch)
            guard case .map = operands[0].type else {
                return {
                    var (reader, position) = (ValueReader($0.text(0)), $0.integer(1))
                    while position > 1, !reader.isAtEnd {
                        reader.skip()
                        position -= 1
                    }
                    if position == 1 { $0.set(from: &reader, storage) }
                }
            }
            return {
                $0.append(1, keyStorage, to: key.reset())
                var reader = ValueReader($0.text(0))
                while !reader.isAtEnd, compareBytes(reader.skip(), key.bytes) != 0 { reader.skip() }
                $0.set(from: &reader, storage)
            }
        default: return nil
        }
    }

    private func constructor() -> RowFunction {
        let (storages, isMap) = (operands.map(\.type.storage), name == "MAP")
        let (key, other) = (ValueWriter(), ValueWriter())
        let keys = stride(from: 0, to: operands.count, by: 2).map { operands[$0].literalValue }
        let mayRepeat = isMap && Set(keys.compactMap(\.self)).count < keys.count
        // If a key repeats, its last value is used.
        func isReplaced(_ index: Int, _ call: RowCall) -> Bool {
            call.append(index, storages[0], to: key.reset())
            return stride(from: index + 2, to: storages.count, by: 2).contains {
                call.append($0, storages[0], to: other.reset())
                return compareBytes(key.bytes, other.bytes) == 0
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

    /// Converts the parts of a nested value, for a nested value of the same shape or for text.
    func nestedConversion(from source: SQLType) -> RowFunction {
        let isText = type == .string
        let targets = isText ? source.children.map { _ in type } : type.children
        let parts = zip(source.children, targets).map { PartConversion($0, to: $1, frame) }
        let (brackets, isMap): ([UInt8], Bool) =
            switch source {
            case .row: (Array("()".utf8), false)
            case .map: (Array("{}".utf8), true)
            default: (Array("[]".utf8), false)
            }
        let output = ValueWriter()
        return { [frame] call in
            var (reader, index) = (ValueReader(call.text(0)), 0)
            func append(_ text: String) { for byte in text.utf8 { output.append(byte: byte) } }
            output.reset()
            if isText { output.append(byte: brackets[0]) }
            while !reader.isAtEnd {
                let part = try parts[index % parts.count].convert(&reader)
                if isText {
                    if index > 0 { append(isMap && index % 2 == 1 ? "=" : ", ") }
                    if part.nulls[0] { append("NULL") } else { output.append(raw: part.strings[0]) }
                } else {
                    output.append(part, at: 0)
                }
                try frame.checkSize(output.count)
                index += 1
            }
            if isText { output.append(byte: brackets[1]) }
            try call.set(copying: output.bytes, frame)
        }
    }
}

/// Converts single values inside a nested value.
private struct PartConversion {
    private let source: Column
    private let result: Column
    private let slots: CallSlots
    private let function: RowFunction

    init(_ old: SQLType, to new: SQLType, _ frame: EvaluationFrame) {
        (source, result) = (Column(old), Column(new))
        slots = CallSlots(result: result, arguments: 1)
        slots.start[1] = .init(source)
        function = FunctionFactory.conversion(from: old, to: new, frame)
    }

    /// - Returns: a column with the reader's next value in row 0.
    func convert(_ reader: inout ValueReader) throws -> Column {
        reader.read(into: source, at: 0, borrows: true)
        result.nulls[0] = true
        if !source.nulls[0] { try function(RowCall(slots: slots.start, row: 0)) }
        return result
    }
}
