internal import SQLValues

extension Relation.Kind {
    private static let uniqueKeysMax = 8

    func isAppendOnly(_ inputs: [Relation]) -> Bool {
        let inputsAppend = inputs.allSatisfy(\.isAppendOnly)
        switch self {
        case .scan(let table, _): return !table.isUpdating
        case .analytics(let call): return !call.isUpdating
        case .aggregate(_, let calls): return calls.isEmpty && inputsAppend
        case .windowAggregate(let window, _, _): return !window.emitsUpdates
        case .sort: return true
        case .match, .spark(.python), .spark(.shares): return true
        case .spark(let spark) where spark.base != nil: return true
        case .rank(let rank): return rank.timing != .continuous
        case .join(let join):
            switch join.timing {
            case .unlimited: return inputsAppend && (join.kind == .inner || join.kind == .semi)
            case .interval, .window: return true
            case .temporal, .lookup: return inputs[0].isAppendOnly
            }
        default: return inputsAppend
        }
    }

    func uniqueKeys(_ inputs: [Relation]) -> [Set<Int>] {
        switch self {
        case .scan(let table, let columns):
            guard !isAppendOnly([]), !table.primaryKey.isEmpty else { return [] }
            let key = table.primaryKey.compactMap { columns.firstIndex(of: .path([$0])) }
            return key.count == table.primaryKey.count ? [Set(key)] : []
        case .project(let expressions):
            return inputs[0].uniqueKeys.compactMap(expressions.places)
        case .filter, .watermark, .processingTime, .over, .sort: return inputs[0].uniqueKeys
        case .currentWatermark, .spark(.partitioning): return inputs[0].uniqueKeys
        case .match: return []
        case .aggregate(let keys, _): return [Set(keys.indices)]
        case .analytics(let call): return call.isPrediction ? inputs[0].uniqueKeys : [[0]]
        case .windowAggregate(let window, let keys, _):
            let byStart = Set(0...keys.count)
            let byBoth = Set(0..<keys.count + 2)
            switch window.kind {
            case _ where !window.emitsUpdates: return [byBoth]
            case .tumble, .hop: return [byStart, byBoth.subtracting([keys.count])]
            case .cumulate: return [byBoth.subtracting([keys.count])]
            default: return [byBoth]
            }
        case .rank(let rank):
            var keys = inputs[0].uniqueKeys
            if rank.numbering == .rowNumber, rank.limit == 1 { keys.append(Set(rank.partition)) }
            if rank.numbering == .rowNumber, rank.appendsNumber {
                keys.append(Set(rank.partition + [inputs[0].fields.count]))
            }
            return keys.suffix(Self.uniqueKeysMax)
        case .join(let join): return Self.uniqueKeys(of: join, inputs[0], inputs[1])
        case .values, .tableFunction, .assignWindows, .union, .spark: return []
        }
    }

    private static func uniqueKeys(
        of join: JoinSpec, _ left: Relation, _ right: Relation
    ) -> [Set<Int>] {
        if [.semi, .anti, .mark].contains(join.kind) { return left.uniqueKeys }
        let shifted = right.uniqueKeys.map { Set($0.map { $0 + left.fields.count }) }
        var keys: [Set<Int>] = []
        if join.kind == .inner || join.kind == .left,
            right.uniqueKeys.contains(where: { $0.isSubset(of: join.keys.map(\.right)) })
        {
            keys += left.uniqueKeys
        }
        if join.kind == .inner || join.kind == .right,
            left.uniqueKeys.contains(where: { $0.isSubset(of: join.keys.map(\.left)) })
        {
            keys += shifted
        }
        // A full join can pad two rows whose keys are NULL to the same key.
        if join.kind != .full {
            keys += left.uniqueKeys.flatMap { key in shifted.map { key.union($0) } }
        }
        return Array(keys.prefix(uniqueKeysMax))
    }
}

extension [BoundExpression] {
    /// Returns the columns in which a projection copies a key, or nil if it omits a part.
    package func places(of key: Set<Int>) -> Set<Int>? {
        let kept = key.compactMap { old in firstIndex { $0.columnIndex == old } }
        return kept.count == key.count ? Set(kept) : nil
    }
}
