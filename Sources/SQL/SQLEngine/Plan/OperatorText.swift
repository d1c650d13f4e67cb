internal import SQLValues

/// Describes one operator. Jobs store this text, so a change to it makes upgrades incompatible.
package struct OperatorText {
    let relation: Relation
    /// Describes a column of an input.
    let name: (Relation, Int) -> String

    package init(_ relation: Relation, name: @escaping (Relation, Int) -> String) {
        self.relation = relation
        self.name = name
    }

    package var line: String {
        switch relation.kind {
        case .scan(let table, _):
            return "Scan \(table.name.text.asPlanName) "
                + Self.list(relation.fields.map(\.name.asPlanName))
        case .values(let rows): return "Values rows=\(rows.count)"
        case .project(let expressions):
            let items = zip(expressions.map(text), relation.fields.map(\.name.asPlanName))
            return "Project " + Self.list(items.map { $0 == $1 ? $0 : "\($0) AS \($1)" })
        case .filter(let condition): return "Filter \(text(condition))"
        case .watermark(let time, let delay):
            return "Watermark \(column(time)) delay=\(PlanText.duration(delay))"
        case .processingTime: return "ProcessingTime"
        case .tableFunction(let function, let arguments, let isOuter):
            return "TableFunction \(text(function, arguments))" + (isOuter ? " outer" : "")
        case .aggregate(let keys, let calls):
            return "Aggregate keys=\(columns(keys)) calls=\(Self.list(calls.map(text)))"
        case .assignWindows(let window): return "AssignWindows \(text(window))"
        case .windowAggregate(let window, let keys, let calls):
            return "WindowAggregate \(text(window)) keys=\(columns(keys)) "
                + "calls=\(Self.list(calls.map(text)))" + (window.emitsUpdates ? " updating" : "")
        case .join(let join): return text(join)
        case .rank(let rank): return text(rank)
        case .over(let over): return "Over \(text(over)) calls=\(Self.list(over.calls.map(text)))"
        case .match(let match): return text(match)
        case .currentWatermark: return "CurrentWatermark"
        case .analytics(let call): return text(call)
        case .union: return "Union"
        case .spark(let spark): return text(spark)
        case .sort(let keys, let limit, let offset):
            return "Sort order=\(order(keys))" + (limit.map { " limit=\($0)" } ?? "")
                + (offset > 0 ? " offset=\(offset)" : "")
        }
    }

    static func list(_ items: [String]) -> String { "[\(items.joined(separator: ", "))]" }

    /// A column of the first input, or after those a column of the second.
    func column(_ index: Int) -> String {
        let width = relation.inputs[0].fields.count
        guard case .join = relation.kind else { return name(relation.inputs[0], index) }
        return index < width
            ? "left." + name(relation.inputs[0], index)
            : "right." + name(relation.inputs[1], index - width)
    }

    private func columns(_ indices: [Int]) -> String { Self.list(indices.map(column)) }

    func order(_ keys: [SortKey]) -> String {
        Self.list(
            keys.map { key in
                let nulls = key.nullsFirst ? " NULLS FIRST" : " NULLS LAST"
                return column(key.column) + (key.isDescending ? " DESC" : "")
                    + (key.nullsFirst == key.isDescending ? nulls : "")
            })
    }

    func text(_ expression: BoundExpression) -> String { PlanText.text(expression, column) }

    func text(_ function: TableFunction, _ arguments: [BoundExpression]) -> String {
        let name =
            switch function {
            case .unnest: "UNNEST"
            case .replicate: "REPLICATE"
            case .sparkWindows(let windows): windows.name
            case .python(let function): function.name.asPlanName
            }
        return "\(name)(\(arguments.map(text).joined(separator: ", ")))"
    }

    func text(_ call: AggregateCall) -> String {
        // The state of Spark's approximate percentiles is valid for every accuracy.
        let hasAccuracy =
            call.function.dialects == [.spark] && call.name.contains("PERCENTILE")
            && call.name.contains("APPROX")
        let constants = call.constants.dropLast(hasAccuracy ? 1 : 0)
        let arguments = call.arguments.map(column) + constants.map { PlanText.text($0, .null) }
        let listed = arguments.isEmpty && call.function == .count ? ["*"] : arguments
        var text = (call.isDistinct ? "DISTINCT " : "") + listed.joined(separator: ", ")
        if call.keepsNulls != call.function.acceptsNull {
            text += call.keepsNulls ? " RESPECT NULLS" : " IGNORE NULLS"
        }
        if !call.order.isEmpty { text += " ORDER BY \(order(call.order))" }
        // The methods of a Python class decide what is stored.
        let python = call.function.python.map { " PYTHON \($0.kind.name) \(call.type)" } ?? ""
        return "\(call.name)(\(text))\(python)"
            + (call.filter.map { " FILTER (WHERE \(column($0)))" } ?? "")
    }

    func text(_ window: WindowSpec) -> String {
        let time = column(window.time)
        let duration = PlanText.duration
        let offset = window.offset == 0 ? "" : ", offset=\(duration(window.offset))"
        switch window.kind {
        case .tumble(let size): return "TUMBLE(\(time), size=\(duration(size))\(offset))"
        case .hop(let slide, let size):
            return "HOP(\(time), slide=\(duration(slide)), size=\(duration(size))\(offset))"
        case .cumulate(let step, let size):
            return "CUMULATE(\(time), step=\(duration(step)), size=\(duration(size))\(offset))"
        case .session(let gap, let partition):
            return "SESSION(\(time), gap=\(duration(gap)), partition=\(columns(partition)))"
        case .attached(let start, let end): return "ATTACHED(\(column(start)), \(column(end)))"
        }
    }

    func text(_ join: JoinSpec) -> String {
        let width = relation.inputs[0].fields.count
        let keys = join.keys.map {
            column($0.left) + ($0.matchesNull ? " IS NOT DISTINCT FROM " : " = ")
                + column($0.right + width)
        }
        var title = "Join"
        var timing = ""
        switch join.timing {
        case .unlimited: break
        case .lookup: title = "LookupJoin"
        case .window: title = "WindowJoin"
        case .interval(let left, let right, let bounds):
            title = "IntervalJoin"
            timing =
                " bounds=(\(column(left)) - \(column(right + width)) BETWEEN "
                + "\(PlanText.duration(bounds.lowerBound)) AND "
                + "\(PlanText.duration(bounds.upperBound)))"
        case .temporal(let left, let right):
            title = "TemporalJoin"
            timing = " time=\(column(left)) version=\(right.map { column($0 + width) } ?? "latest")"
        }
        return "\(title) \(join.kind) keys=\(Self.list(keys))\(timing)"
            + (join.condition.map { " condition=\(text($0))" } ?? "")
    }

    private func text(_ rank: RankSpec) -> String {
        let title =
            switch rank.timing {
            case .continuous: "TopN"
            case .firstRow: "FirstRow"
            case .window: "WindowTopN"
            }
        let function =
            switch rank.numbering {
            case .rowNumber: "ROW_NUMBER"
            case .rank: "RANK"
            case .denseRank: "DENSE_RANK"
            }
        return
            "\(title) \(function) partition=\(columns(rank.partition)) order=\(order(rank.order))"
            + " limit=\(rank.limit)" + (rank.appendsNumber ? " numbered" : "")
    }

    func text(_ over: OverSpec) -> String {
        let type = over.order.first.map { relation.inputs[0].types[$0.column] } ?? .null
        func distance(_ amount: Int64?) -> String {
            guard let amount else { return "unbounded" }
            guard over.frame.isRange, !type.isInteger else { return "\(amount)" }
            return type.isNumeric && amount != 0
                ? "\(OverSpec.Frame.fraction(offset: amount))" : PlanText.duration(amount)
        }
        let frame =
            (over.frame.isRange ? "range=" : "rows=") + distance(over.frame.start.map { -$0 })
            + (over.frame.end == 0 ? "" : " following=\(distance(over.frame.end))")
        return "partition=\(columns(over.partition)) order=\(order(over.order)) \(frame)"
    }
}
