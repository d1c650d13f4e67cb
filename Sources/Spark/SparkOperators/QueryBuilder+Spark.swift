internal import MillraceStreams
internal import SQLValues
internal import Synchronization

// The operators of Spark's plans.
extension QueryBuilder {
    func add(_ relation: Relation, _ spark: SparkOperator) throws(ScriptError) -> RowStream {
        let inputs = try relation.inputs.map { input throws(ScriptError) in try stream(of: input) }
        let firstNode = job.nextID
        defer { sparkStates[relation] = job.nodes[firstNode...].compactMap(\.state).first }

        switch spark {
        case .watermark(let column, let delay, let stream):
            return addWatermark(relation, inputs[0], column: column, delay: delay, stream: stream)
        case .deduplicate(let spec) where query.defersResults:
            return addBoundedDeduplication(relation, inputs[0], keys: spec.keys)
        case .deduplicate(let spec): return addDeduplication(relation, inputs[0], spec)
        case .python(let call): return addPythonGroups(relation, inputs[0], call)
        case .observe(let observation): return addObservation(relation, inputs[0], observation)
        case .partitioning: return inputs[0]
        case .shares(let count, let keys):
            return addShares(relation, inputs[0], count: count, keys: keys)
        case .staticRows(let rows): return addStaticRows(relation, rows)
        case .aggregate(let keys, let calls, let timeKey):
            let spec = AggregationSpec(calls, of: relation.inputs[0])
            let sender = addCombiner(inputs[0], spec, keys: keys, spansRounds: true)
            return addAggregate(relation, sender, spec, timeKey: timeKey)
        case .sessions(let keys, let calls, let sessionKey, let hasEventTime):
            return addSessions(
                relation, inputs[0], keys: keys, calls: calls, sessionKey: sessionKey,
                hasEventTime: hasEventTime)
        case .sort(let order, let limit):
            return addTriggerSort(relation, inputs[0], order, limit: limit)
        case .staticJoin(let join):
            let node = job.nextID
            let query = query
            let sides = inputs.map(\.node)
            job.add("staticJoin", inputs: sides) {
                let context = OperatorContext($0, node: node, query: query)
                _ = StaticJoinOperator(context, relation, join, inputs: sides)
            }
            return RowStream(node: node, fields: relation.fields)
        case .keyFilter(let filter):
            return addStep("keyFilter", input: inputs[0], fields: relation.fields) {
                KeyFilterOperator($0, filter).receive
            }
        case .streamJoin(let join, let watermarks):
            return addStreamJoin(relation, inputs, join, watermarks)
        }
    }

    private var evictsGroups: Bool { query.settings.outputMode != .complete }

    private func addWatermark(
        _ relation: Relation, _ input: RowStream, column: Int, delay: Int64, stream: Int
    ) -> RowStream {
        let node = job.nextID
        let query = query
        let state = stateName("watermark")
        job.add(
            "watermark", state: state, inputs: [input.node],
            schemas: WatermarkOperator.schemas(of: state)
        ) {
            let context = OperatorContext($0, node: node, query: query)
            let watermark = WatermarkOperator(
                context, column: column, delay: delay, stream: stream, state: state)
            context.listen(to: input.node, watermark.receive)
        }
        return RowStream(node: node, fields: relation.fields)
    }

    /// The first lane emits the rows before each trigger for which they are new.
    private func addStaticRows(_ relation: Relation, _ input: StaticInput) -> RowStream {
        let node = job.nextID
        let query = query
        job.add("staticRows") { wiring in
            let context = OperatorContext(wiring, node: node, query: query)
            var emitted = 0
            context.lane.triggers.starters.append {
                guard context.lane.triggers.buildsTables, emitted != input.generation else {
                    return
                }
                emitted = input.generation
                input.rows?.forEachBatch { batch in
                    guard wiring.memory?.failure == nil else { return }
                    context.emit(batch)
                    wiring.memory?.relieve()
                }
            }
        }
        return RowStream(node: node, fields: relation.fields)
    }

    private func addDeduplication(
        _ relation: Relation, _ input: RowStream, _ spec: Deduplication
    ) -> RowStream {
        let sender = addSender(input, keys: spec.keys)
        let state = stateName("deduplicate")
        let trigger = TriggerState.Spec(
            name: spec.lifetime == nil ? "dedupe" : "dedupeWithinWatermark", lag: relation.inputLag,
            followsWatermark: true)
        // Only the keys are stored, so the other columns may change between runs.
        let keys = zip(relation.describe(spec.keys), spec.keys).map {
            "\($0) \(input.fields[$1].type)"
        }
        stateLayouts[state] =
            trigger.name + OperatorText.list(spec.keys.map { input.fields[$0].type.layout })
        return addKeyed(
            "deduplicate", "\(trigger.name) \(OperatorText.list(keys))", state: state,
            exchange: [sender], fields: relation.fields,
            schemas: [StateSchema(state, layout: .key)]
        ) {
            DeduplicateOperator(
                $0, spec, TriggerState(trigger, $0, state: state), types: relation.types,
                state: state
            ).install(state: state)
        }
    }

    private func addPythonGroups(
        _ relation: Relation, _ input: RowStream, _ call: PythonGroupCall
    ) -> RowStream {
        let sender = addSender(input, keys: Array(0..<call.keyCount))
        let state = stateName("pandas")
        let trigger = call.state.map {
            TriggerState.Spec(
                name: "applyInPandasWithState", lag: relation.inputLag,
                followsWatermark: $0.timeout == .eventTime)
        }
        return addKeyed(
            "pandas", call.stateDescription, state: state, exchange: [sender],
            fields: relation.fields,
            schemas: trigger == nil ? [] : [StateSchema(state, layout: .key)]
        ) { context in
            PythonGroupOperator(
                context, call, trigger.map { TriggerState($0, context, state: state) },
                types: relation.types, state: state
            ).install(state: state)
        }
    }

    private func addAggregate(
        _ relation: Relation, _ sender: ExchangeInput, _ spec: AggregationSpec, timeKey: Int?
    ) -> RowStream {
        let state = stateName("aggregate")
        let trigger = TriggerState.Spec(
            name: "stateStoreSave", lag: relation.inputLag, followsWatermark: evictsGroups)
        stateLayouts[state] = relation.stateLayout
        return addKeyed(
            "aggregate", relation.stateDescription, state: state, exchange: [sender],
            fields: relation.fields, schemas: TriggerAggregateOperator.schemas(of: state)
        ) {
            TriggerAggregateOperator(
                $0, spec, TriggerState(trigger, $0, state: state), types: relation.types,
                timeKey: timeKey, state: state
            ).install(state: state)
        }
    }

    private func addSessions(
        _ relation: Relation, _ input: RowStream, keys: [Int], calls: [AggregateCall],
        sessionKey: Int, hasEventTime: Bool
    ) -> RowStream {
        let state = stateName("session")
        let column = keys[sessionKey]
        let others = keys.filter { $0 != column }
        var merging = AggregationSpec(calls, of: relation.inputs[0])
        merging.mergesSlices = true
        let spec = merging
        let rows = hasEventTime ? addLateSessionFilter(input, column: column, state: state) : input
        let sender = addCombiner(
            rows, spec, keys: others,
            windows: WindowSlicer(sessions: column, closes: false, retracts: spec.retracts),
            spansRounds: relation.isStreaming)
        let windows = WindowSlicer(
            sessions: column, closes: hasEventTime && evictsGroups, retracts: spec.retracts)
        let type = input.types[column]
        let bounds = [SQLField](repeating: SQLField("bound", type.children[0]), count: 3)
        let fields = others.map { input.fields[$0] } + bounds + relation.fields.suffix(calls.count)
        let trigger = TriggerState.Spec(
            name: "sessionWindowStateStoreSaveExec", lag: relation.inputLag,
            followsWatermark: evictsGroups)
        // The output mode decides whether the state has timers.
        let clock = windows.hasClock ? " watermarked" : ""
        let details = relation.stateDescription + clock
        stateLayouts[state] = relation.stateLayout + " session=\(sessionKey)" + clock
        let sessions = addKeyed(
            "session", details, state: state, exchange: [sender], fields: fields,
            schemas: SessionOperator.schemas(of: state)
        ) { context in
            let output = WindowOutput(
                context, windows, types: fields.map(\.type), callCount: calls.count)
            let sessions = SessionOperator(
                context, spec, windows, output: output, buffersRows: false, state: state)
            guard relation.isStreaming else { return sessions.install(state: state) }
            sessions.install(state: state, TriggerState(trigger, context, state: state), spec)
        }
        let columns = fields.indices.map { BoundExpression.column($0, fields[$0].type) }
        let session = Kernel.row.call(Array(columns[others.count..<others.count + 2]), type)
        let results =
            keys.map { key in others.firstIndex(of: key).map { columns[$0] } ?? session }
            + columns.suffix(calls.count)
        return addProgram(results, on: sessions, fields: relation.fields)
    }

    /// Drops the rows whose own session has ended. They must not be combined with others.
    private func addLateSessionFilter(_ input: RowStream, column: Int, state: String) -> RowStream {
        addStep("lateRows", input: input, fields: input.fields) { context in
            let kept = SelectionBuffer()
            return { batch in
                guard let trigger = context.lane.triggers.states[state] else { return }
                let nulls = batch.columns[column].nulls
                let sessions = batch.columns[column].strings
                kept.removeAll()
                for row in batch.rows
                where nulls[row] || !trigger.drops(WindowSpan(struct: sessions[row]).last) {
                    kept.append(row)
                }
                context.emit(Batch(columns: batch.columns, rows: kept.rows, details: batch.details))
            }
        }
    }

    private func addProgram(
        _ expressions: [BoundExpression], on input: RowStream, fields: [SQLField]
    ) -> RowStream {
        addStep("project", input: input, fields: fields) { context in
            let program = ExpressionProgram(expressions, context)
            return { program.run($0) { _, results in context.emit(results) } }
        }
    }

    private func addStreamJoin(
        _ relation: Relation, _ inputs: [RowStream], _ join: JoinSpec, _ watermarks: JoinWatermarks
    ) -> RowStream {
        let senders = inputs.enumerated().map { index, input in
            var rows = input
            if let condition = watermarks.sides[index].precondition {
                let columns = input.types.enumerated().map { BoundExpression.column($0, $1) }
                rows = addProgram(
                    columns + [condition], on: input,
                    fields: input.fields + [SQLField("precondition", .boolean)])
            }
            return addSender(rows, keys: join.keys.map { index == 0 ? $0.left : $0.right })
        }
        let state = stateName("join")
        let evicts = inputs.indices.contains { watermarks.eviction(ofSide: $0) != nil }
        let trigger = TriggerState.Spec(
            name: "symmetricHashJoin", lag: relation.inputLag,
            followsWatermark: evicts)
        // Rows are stored under their times.
        let times = (watermarks.sides.map(\.time) + [watermarks.timeKey]).map { $0 ?? -1 }
        stateLayouts[state] = relation.stateLayout + " times=\(times)"
        return addKeyed(
            "join", relation.stateDescription + " times=\(times)", state: state,
            exchange: senders,
            fields: relation.fields, schemas: StreamJoinOperator.schemas(of: state)
        ) {
            StreamJoinOperator(
                $0, relation, join, watermarks, TriggerState(trigger, $0, state: state),
                state: state
            ).install(state: state)
        }
    }
}

extension Relation {
    /// How many milliseconds the watermark of the inputs is behind the query's; nil without one.
    fileprivate var inputLag: Int64? { inputs.compactMap(\.outputLag).max() }

    /// A join can still emit the rows that it stores, so it holds the watermark back.
    var outputLag: Int64? {
        switch kind {
        case .spark(.watermark): return 0
        case .spark(.streamJoin(_, let watermarks)) where watermarks.timeKey == nil:
            return inputLag.map { $0 - min(watermarks.sides.compactMap(\.eviction).min() ?? 0, 0) }
        default: return inputLag
        }
    }
}
