internal import SQLValues

/// What the readers of a relation need from it, and what it therefore needs from its inputs.
struct ColumnDemand {
    typealias Path = ColumnPruning.Path
    typealias Pruned = ColumnPruning.Pruned

    let relation: Relation
    /// The columns and nested fields to produce, in order. No path is inside another.
    let paths: [Path]
    /// Whether a reader waits for the relation's watermark.
    let isTimed: Bool

    init(_ relation: Relation, paths: [Path], isTimed: Bool) {
        self.relation = relation
        self.isTimed = isTimed
        var paths = paths
        func keepWhole(where isOpaque: (Int) -> Bool) {
            paths = paths.map { $0.count > 1 && isOpaque($0[0]) ? [$0[0]] : $0 }
        }
        switch relation.kind {
        case .scan(let table, let columns):
            keepWhole { if case .metadata = columns[$0] { true } else { false } }
            if !relation.isAppendOnly {
                paths += table.primaryKey.compactMap { columns.firstIndex(of: .path([$0])) }
                    .map { [$0] }
            }
        case .values: keepWhole { _ in true }
        case .project(let expressions):
            keepWhole { expressions[$0].columnPath == nil && expressions[$0].parsedJSONPath == nil }
        default: break
        }
        self.paths = Self.outermost(paths)
    }

    private static func outermost(_ paths: [Path]) -> [Path] {
        paths.sorted { $0.lexicographicallyPrecedes($1) }.reduce(into: []) { result, path in
            if result.last.map(path.starts(with:)) != true { result.append(path) }
        }
    }

    private var width: Int { relation.inputs[0].fields.count }

    /// The aggregate or analytic calls that are needed, with their columns in the original.
    var calls: [(column: Int, call: AggregateCall)] {
        let all: [AggregateCall]
        switch relation.kind {
        case .aggregate(_, let calls), .windowAggregate(_, _, let calls): all = calls
        case .over(let over): all = over.calls
        default: return []
        }
        let used = Set(paths.map { $0[0] })
        let numbered = zip((relation.fields.count - all.count)..., all).map { ($0, $1) }
        let needed = numbered.filter { used.contains($0.0) }
        // A global aggregate without calls would be a DISTINCT, which has no row for empty input.
        if case .aggregate([], _) = relation.kind, needed.isEmpty {
            return Array(numbered.prefix(1))
        }
        return needed
    }

    /// The paths that each input must produce.
    var inputPaths: [[Path]] {
        guard !relation.inputs.isEmpty else { return [] }
        var needed = paths.filter { $0[0] < width }
        var columns = calls.flatMap(\.call.columns)
        switch relation.kind {
        case .scan, .values, .processingTime: break
        case .union: return relation.inputs.map { _ in paths }
        case .join(let join): return inputPaths(of: join)
        case .analytics(let call):
            let own = (call.isPrediction ? needed : []) + call.usedColumns.map { [$0] }
            let model = relation.inputs.dropFirst().map { $0.fields.indices.map { [$0] } }
            return [Self.outermost(own)] + model
        case .project(let expressions):
            needed = paths.flatMap { expressions[$0[0]].selecting($0.dropFirst()).usedPaths }
        case .filter(let condition): needed += condition.usedPaths
        case .watermark(let column, _): columns = isTimed ? [column] : []
        case .tableFunction(_, let arguments, _): needed += arguments.flatMap(\.usedPaths)
        case .aggregate(let keys, _):
            needed = []
            columns = columns + keys
        case .assignWindows(let window): columns = window.columns
        case .windowAggregate(let window, let keys, _):
            needed = []
            columns = columns + keys + window.columns
        case .rank(let rank):
            columns = rank.partition + rank.order.map(\.column)
            if case .window(let time) = rank.timing { columns.append(time) }
        case .over(let over):
            if !calls.isEmpty { columns += over.partition + over.order.map(\.column) }
        case .match(let match):
            needed = []
            columns = match.columns
        case .currentWatermark: break
        case .spark(let spark): columns = spark.columns
        case .sort(let order, _, _): columns = order.map(\.column)
        }
        return [Self.outermost(needed + columns.map { [$0] })]
    }

    private func inputPaths(of join: JoinSpec) -> [[Path]] {
        var needed = paths.filter { join.kind.hasRightColumns || $0[0] < width }
        needed += join.condition?.usedPaths ?? []
        needed += join.keys.flatMap { [[$0.left], [$0.right + width]] }
        switch join.timing {
        case .unlimited, .lookup: break
        case .interval(let left, let right, _), .window(let left, let right),
            .temporal(let left, let right?):
            needed += [[left], [right + width]]
        case .temporal(let left, nil): needed.append([left])
        }
        let right = needed.filter { $0[0] >= width }.map { [$0[0] - width] + $0.dropFirst() }
        return [Self.outermost(needed.filter { $0[0] < width }), Self.outermost(right)]
    }

    /// The inputs whose watermark is needed.
    var timedInputs: [Relation] {
        var time: Int?
        switch relation.kind {
        case .processingTime, .watermark: return []
        case .analytics(let call): time = call.time
        case .assignWindows(let window), .windowAggregate(let window, _, _): time = window.time
        case .over(let over): time = calls.isEmpty ? nil : over.order.first?.column
        case .match(let match): time = match.order[0].column
        case .currentWatermark: return relation.inputs
        case .sort where relation.isTimeOrder: return relation.inputs
        case .rank(let rank): return rank.timing == .continuous ? [] : relation.inputs
        case .join(let join):
            switch join.timing {
            case .unlimited: return []
            case .lookup, .temporal(_, nil): return isTimed ? [relation.inputs[0]] : []
            case .interval, .window, .temporal: return relation.inputs
            }
        default: break
        }
        return isTimed || time.flatMap { relation.inputs[0].fields[$0].clock } != nil
            ? relation.inputs : []
    }

    // MARK: Rebuilding

    /// The operator on inputs that have exactly the columns of `inputPaths`.
    func rebuiltOperator(_ inputs: [Pruned]) -> Pruned {
        let input = inputs[0]
        let newCalls = calls.map { $0.call.mappingColumns(input.index) }
        let callPaths = calls.map { [$0.column] }
        var kind = relation.kind
        var copied = inputPaths[0]
        var added = relation.fields.indices.dropFirst(width).map { [$0] }
        switch relation.kind {
        case .join(let join): return rebuilt(join, inputs[0], inputs[1])
        case .analytics(let call):
            kind = .analytics(call.mappingColumns(input.index))
            if !call.isPrediction {
                copied = []
                added = relation.fields.indices.map { [$0] }
            }
        case .tableFunction(let function, let arguments, let isOuter):
            kind = .tableFunction(
                function, arguments: arguments.map(input.rewrite), isOuter: isOuter)
        case .aggregate(let keys, _):
            kind = .aggregate(keys: keys.map(input.index), calls: newCalls)
            copied = keys.indices.map { [$0] }
            added = callPaths
        case .assignWindows(let window): kind = .assignWindows(window.mappingColumns(input.index))
        case .windowAggregate(let window, let keys, _):
            kind = .windowAggregate(
                window.mappingColumns(input.index), keys: keys.map(input.index), calls: newCalls)
            copied = (0..<keys.count + 3).map { [$0] }
            added = callPaths
        case .rank(var rank):
            rank.partition = rank.partition.map(input.index)
            rank.order = rank.order.mappingColumns(input.index)
            if case .window(let time) = rank.timing { rank.timing = .window(input.index(time)) }
            added = added.filter(paths.contains)
            rank.appendsNumber = !added.isEmpty
            kind = .rank(rank)
        case .over(var over):
            over.partition = over.partition.map(input.index)
            over.order = over.order.mappingColumns(input.index)
            over.calls = newCalls
            kind = .over(over)
            added = callPaths
        case .match(let match):
            kind = .match(match.mappingColumns(input.index))
            copied = relation.fields.indices.map { [$0] }
            added = []
        case .sort(let keys, let limit, let offset):
            kind = .sort(keys.mappingColumns(input.index), limit: limit, offset: offset)
        case .spark(let spark): kind = .spark(spark.mappingColumns(input.index))
        default: break
        }
        return make(kind, inputs, paths: copied + added)
    }

    private func make(_ kind: Relation.Kind, _ inputs: [Pruned], paths: [Path]) -> Pruned {
        let result = Relation(
            kind, inputs: inputs.map(\.relation), fields: paths.map(relation.field),
            at: relation.position)
        return Pruned(result, paths: paths)
    }

    private func rebuilt(_ original: JoinSpec, _ left: Pruned, _ right: Pruned) -> Pruned {
        var join = original
        let rightPaths = right.columns.sorted { $0.value < $1.value }.map {
            [$0.key[0] + width] + $0.key.dropFirst()
        }
        let leftPaths = inputPaths[0]
        let pairFields = left.relation.fields + right.relation.fields
        let pair = Pruned(Relation(.values([]), fields: pairFields), paths: leftPaths + rightPaths)
        join.condition = join.condition.map(pair.rewrite)
        join.keys = join.keys.map {
            .init(
                left: left.index($0.left), right: right.index($0.right), matchesNull: $0.matchesNull
            )
        }
        switch join.timing {
        case .unlimited, .lookup: break
        case .interval(let first, let second, let bounds):
            join.timing = .interval(
                left: left.index(first), right: right.index(second), bounds: bounds)
        case .window(let first, let second):
            join.timing = .window(left: left.index(first), right: right.index(second))
        case .temporal(let first, let second):
            join.timing = .temporal(left: left.index(first), right: second.map(right.index))
        }
        let added = join.kind.hasRightColumns ? rightPaths : join.kind == .mark ? [[width]] : []
        return make(.join(join), [left, right], paths: leftPaths + added)
    }
}

extension WindowSpec {
    fileprivate var columns: [Int] {
        switch kind {
        case .session(_, let partition): [time] + partition
        case .attached(let start, let end): [time, start, end]
        default: [time]
        }
    }

    fileprivate func mappingColumns(_ map: (Int) -> Int) -> WindowSpec {
        var window = self
        window.time = map(time)
        switch kind {
        case .session(let gap, let partition):
            window.kind = .session(gap: gap, partition: partition.map(map))
        case .attached(let start, let end):
            window.kind = .attached(start: map(start), end: map(end))
        default: break
        }
        return window
    }
}
