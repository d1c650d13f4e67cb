internal import MillraceStreams
internal import SQLValues

// GROUP BY and OVER.
extension QueryBuilder {
    func addAggregate(_ relation: Relation, keys: [Int], calls: [AggregateCall]) throws(ScriptError)
        -> RowStream
    {
        let spec = AggregationSpec(calls, of: relation.inputs[0])
        let sender = addCombiner(try stream(of: relation.inputs[0]), spec, keys: keys)
        let state = stateName("aggregate")
        return addKeyed(
            "aggregate", relation.stateDescription, state: state, exchange: [sender],
            fields: relation.fields, schemas: AggregateOperator.schemas(of: state)
        ) { [isSerial] in
            AggregateOperator($0, spec, types: relation.types, keepsOrder: isSerial, state: state)
                .install(state: state)
        }
    }

    /// Adds the node that sends partial results to the lanes that own their keys.
    func addCombiner(
        _ input: RowStream, _ spec: AggregationSpec, keys: [Int], windows: WindowSlicer? = nil,
        spansRounds: Bool = false
    ) -> ExchangeInput {
        let holdsTime = windows?.hasClock == true
        let step = addStep("combine", input: input, fields: [], role: holdsTime ? .timed : .plain) {
            Combiner($0, spec, keys: keys, windows: windows, spansRounds: spansRounds).receive
        }
        return ExchangeInput(writer: step.node, holdsTime: holdsTime, value: nil)
    }

    func addOver(_ relation: Relation, _ over: OverSpec) throws(ScriptError) -> RowStream {
        let source = relation.inputs[0]
        let first = over.order.first
        let clock =
            source.isAppendOnly && first?.isDescending == false
            ? first.flatMap { source.fields[$0.column].clock } : nil
        guard clock != nil || query.settings.isBounded else {
            throw ScriptError(
                "OVER requires append-only input and ORDER BY an ascending time attribute; "
                    + "declare a WATERMARK for the column, or run the query with --bounded")
        }
        if clock == nil, query.defersResults { return try addBoundedOver(relation, over) }
        if over.frame.isRange, over.frame.start ?? 0 != 0 || over.frame.end ?? 0 != 0,
            let first, source.types[first.column].storage != .integer
        {
            throw ScriptError("RANGE over fractions requires a batch query; use ROWS")
        }

        let sender = addSender(
            try stream(of: source), keys: over.partition, time: clock == nil ? nil : first?.column)
        let state = stateName("over")
        return addKeyed(
            "over", relation.stateDescription, state: state, exchange: [sender],
            fields: relation.fields, role: clock == nil ? .plain : .window,
            schemas: OverOperator.schemas(of: state)
        ) {
            OverOperator($0, over, input: source, clock: clock, state: state).install(state: state)
        }
    }
}
