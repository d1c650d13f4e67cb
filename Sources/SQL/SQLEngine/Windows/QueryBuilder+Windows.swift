internal import MillraceStreams
internal import SQLValues

// The window table functions, with and without aggregation.
extension QueryBuilder {
    func addWindowAssigner(_ relation: Relation, _ window: WindowSpec) throws(ScriptError)
        -> RowStream
    {
        let source = relation.inputs[0]
        let windows = try WindowSlicer(window, input: source, zone: query.zone)
        let input = try stream(of: source)
        guard case .session(_, let partition) = window.kind else {
            return addStep("windows", input: input, fields: relation.fields) {
                WindowAssigner($0, windows, types: relation.types).receive
            }
        }
        try requireClosing(windows, source)
        let sender = addSender(
            input, keys: partition, time: windows.hasClock ? window.time : nil,
            lateness: windows.size - 1)
        return addSessions(
            relation, AggregationSpec([], of: source), windows, from: sender, buffersRows: true)
    }

    func addWindowAggregate(
        _ relation: Relation, _ window: WindowSpec, keys: [Int], calls: [AggregateCall]
    ) throws(ScriptError) -> RowStream {
        let source = relation.inputs[0]
        let windows = try WindowSlicer(window, input: source, zone: query.zone)
        try requireClosing(windows, source)
        let attached =
            if case .attached(let start, let end) = window.kind { [start, end] } else { [Int]() }
        let spec = Self.aggregation(calls, of: source, in: window)
        let sender = addCombiner(
            try stream(of: source), spec, keys: keys + attached, windows: windows)
        guard windows.shape != .session else {
            return addSessions(relation, spec, windows, from: sender, buffersRows: false)
        }
        let state = stateName("window")
        let schemas =
            window.emitsUpdates
            ? UpdatingWindowOperator.schemas(of: state) : SliceAggregateOperator.schemas(of: state)
        return addKeyed(
            "windowAggregate", stateDescription(of: relation, windows), state: state,
            exchange: [sender], fields: relation.fields, role: windows.hasClock ? .window : .plain,
            schemas: schemas
        ) { context in
            let output = WindowOutput(
                context, windows, types: relation.types, callCount: calls.count,
                isAttached: !attached.isEmpty)
            guard !window.emitsUpdates else {
                return UpdatingWindowOperator(
                    context, spec, windows, output: output,
                    hasEventTime: source.fields[window.time].clock == .event, state: state
                ).install(state: state)
            }
            SliceAggregateOperator(context, spec, windows, output: output, state: state)
                .install(state: state)
        }
    }

    private static func aggregation(
        _ calls: [AggregateCall], of input: Relation, in window: WindowSpec
    ) -> AggregationSpec {
        var spec = AggregationSpec(calls, of: input)
        switch window.kind {
        case .hop, .cumulate, .session: spec.mergesSlices = true
        case .tumble, .attached: break
        }
        return spec
    }

    private func addSessions(
        _ relation: Relation, _ spec: AggregationSpec, _ windows: WindowSlicer,
        from sender: ExchangeInput, buffersRows: Bool
    ) -> RowStream {
        let state = stateName("session")
        return addKeyed(
            "session", relation.stateDescription, state: state, exchange: [sender],
            fields: relation.fields, role: windows.hasClock ? .window : .plain,
            schemas: SessionOperator.schemas(of: state)
        ) { context in
            let output = WindowOutput(
                context, windows, types: relation.types, callCount: spec.calls.count)
            SessionOperator(
                context, spec, windows, output: output, buffersRows: buffersRows, state: state
            ).install(state: state)
        }
    }

    /// Slices are stored by wall time, so their meaning also depends on the time zone.
    private func stateDescription(of relation: Relation, _ windows: WindowSlicer) -> String {
        relation.stateDescription + (windows.clock.zone.map { " zone=\($0.name)" } ?? "")
    }

    private func requireClosing(_ windows: WindowSlicer, _ input: Relation) throws(ScriptError) {
        guard !windows.hasClock, !query.settings.isBounded else { return }
        throw ScriptError(
            input.isAppendOnly
                ? "the window's column is not a time attribute; declare a WATERMARK for it, or run "
                    + "the query with --bounded"
                : "windows require append-only input; apply them before the operator that updates "
                    + "rows, or run the query with --bounded")
    }
}
