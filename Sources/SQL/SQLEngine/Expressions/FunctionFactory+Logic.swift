internal import MillraceStreams
internal import SQLValues

// Comparisons and tests.
extension FunctionFactory {
    func logic() -> RowFunction? {
        switch name {
        case "NOT": return { $0.set(boolean: $0.integer(0) == 0) }
        case "IS NULL": return { $0.set(boolean: $0.isNull(0)) }
        case "IS TRUE": return { $0.set(boolean: !$0.isNull(0) && $0.integer(0) != 0) }
        case "IS FALSE": return { $0.set(boolean: !$0.isNull(0) && $0.integer(0) == 0) }
        case "=", "<>", "<", "<=", ">", ">=": return comparison()
        case "IS NOT DISTINCT FROM":
            let order = order()
            return {
                let (left, right) = ($0.isNull(0), $0.isNull(1))
                $0.set(boolean: left || right ? left == right : order($0, 0, 1) == 0)
            }
        case "GREATEST", "LEAST":
            let (order, count, storage) = (order(), operands.count, type.storage)
            let sign = name == "GREATEST" ? 1 : -1
            return { call in
                var best = 0
                for index in 1..<count where order(call, index, best) == sign { best = index }
                call.set(argument: best, storage)
            }
        case "IN": return membership()
        default: return nil
        }
    }

    private func comparison() -> RowFunction {
        let (less, equal, greater) = (name.contains("<"), name.contains("="), name.contains(">"))
        if operands[0].type.storage == .integer {
            return {
                let (left, right) = ($0.integer(0), $0.integer(1))
                $0.set(boolean: left < right ? less : left == right ? equal : greater)
            }
        }
        let order = order()
        return {
            let sign = order($0, 0, 1)
            $0.set(boolean: sign < 0 ? less : sign == 0 ? equal : greater)
        }
    }

    /// Compares two arguments, and gives -1, 0 or 1. NaN is the highest number and equals itself,
    /// as it does in keys.
    private func order() -> (RowCall, Int, Int) -> Int {
        func sign<Value: Comparable>(_ left: Value, _ right: Value) -> Int {
            left < right ? -1 : left == right ? 0 : 1
        }
        switch operands[0].type.storage {
        case .integer: return { sign($0.integer($1), $0.integer($2)) }
        case .bytes: return { compareBytes($0.text($1), $0.text($2)).signum() }
        case .real:
            return {
                let (left, right) = ($0.real($1), $0.real($2))
                return right.isNaN ? (left.isNaN ? 0 : -1) : sign(left, right)
            }
        case .decimal:
            let scales = operands.map(\.type.scale)
            guard Set(scales).count > 1 else { return { sign($0.decimal($1), $0.decimal($2)) } }
            return {
                let (left, right, scale) = (
                    $0.decimal($1), $0.decimal($2), max(scales[$1], scales[$2])
                )
                // A value that overflows at the larger scale is further from zero than the other.
                return sign(
                    Decimals.rescale(left, from: scales[$1], to: scale) ?? left.signum() * .max,
                    Decimals.rescale(right, from: scales[$2], to: scale) ?? right.signum() * .max)
            }
        }
    }

    /// `IN` with literals, which are not arguments of the row function.
    private func membership() -> RowFunction {
        let values = operands.dropFirst().compactMap(\.literalValue)
        let (hasNull, storage) = (values.contains(.null), operands[0].type.storage)
        let (members, key) = (KeyedTable<Bool>(), frame.scratch)
        for value in values {
            key.reset().append(value)
            _ = members.entry(KeyBytes(key.bytes), initial: true)
        }
        return { call in
            call.append(0, storage, to: key.reset())
            let isMember = members.find(KeyBytes(key.bytes)) != nil
            if isMember || !hasNull { call.set(boolean: isMember) }
        }
    }
}
