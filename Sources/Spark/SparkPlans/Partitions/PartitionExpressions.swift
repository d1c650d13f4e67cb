internal import SQLLanguage

extension Partitioning {
    /// The partition of a row; for sorted rows, a value that is equal for equal keys.
    func key(count wanted: Int) -> ExpressionSyntax {
        let values = columns.map { ExpressionSyntax(.column($0)) }
        switch rule {
        case .sorted: return .call("hash", values)
        case .hash, .numbered, .sliced:
            let total = count ?? wanted
            let value = rule == .hash ? .call("hash", values) : values[0]
            let number = ExpressionSyntax.call("pmod", [value, .long(total)])
            guard total != wanted else { return number }
            guard rule != .hash else { return .call("pmod", [number, .long(wanted)]) }
            return number.slice(of: total, into: wanted)
        default: return .number(0)
        }
    }
}

// The arithmetic of partition numbers.
extension ExpressionSyntax {
    static func long(_ value: Int) -> Self { .literal(.integer(Int64(value)), .bigint) }

    /// The slice that has this index, as `range` and `coalesce` divide `total` items.
    func slice(of total: Int, into count: Int) -> Self {
        let scaled = Self.call("+", [.call("*", [self, .long(count)]), .long(count - 1)])
        return .call("div", [scaled, .long(total)])
    }

    /// The number of distinct values of the columns that precede those of the row.
    static func position(among columns: [Int]) -> Self {
        var rank = CallSyntax("dense_rank", [])
        rank.over = OverSyntax(at: nowhere)
        rank.over?.order = columns.map { SortKey($0).syntax }
        return .call("-", [Self(.call(rank)), .number(1)])
    }
}

extension SortKey {
    var syntax: OrderSyntax {
        OrderSyntax(
            ExpressionSyntax(.column(column)), isDescending: isDescending, nullsFirst: nullsFirst)
    }
}

extension Relation {
    /// See `SparkOperator.shares`.
    func withShares(of count: Int, keys: [Int] = []) -> Relation {
        Relation(
            .spark(.shares(count: count, keys: keys)), inputs: [self],
            fields: fields + [SQLField("$partition", .int)])
    }
}
