internal import MillraceStreams
internal import SQLEngine
internal import SQLLanguage

// The nodes that turn records into rows.
extension QueryBuilder {
    /// Adds a source for each topic, and for an upsert table the operator that retracts old rows.
    func addRecordScan(
        _ table: TableDefinition, _ columns: [ScanColumn], fields: [SQLField], topics: [String],
        layout: RecordLayout, retracts: Bool = true
    ) -> RowStream {
        var scanned = columns
        var scannedFields = fields
        let keys = (layout.isUpdating ? table.primaryKey : []).map { key in
            if let index = scanned.firstIndex(of: .path([key])) { return index }
            scanned.append(.path([key]))
            scannedFields.append(table.columns[key])
            return scanned.count - 1
        }
        let all = scanned
        let types = scannedFields.map(\.type)
        let query = query
        let sources = topics.map { topic in
            let node = job.nextID
            let isJournal = job.connectors.source(of: topic) != nil
            job.add(isJournal ? "source" : "topic", topic: topic, types: "rows", role: .source) {
                RecordScan(
                    OperatorContext($0, node: node, query: query), table: table, layout: layout,
                    columns: all, types: types, topic: topic, isJournal: isJournal
                ).install()
            }
            return node
        }
        var rows = RowStream(node: sources[0], fields: scannedFields)
        if sources.count > 1 { rows = addUnion(of: sources, fields: scannedFields) }
        return layout.isUpdating && retracts
            ? addNormalization(rows, keys: keys, fields: fields) : rows
    }

    /// Keeps the last row of each key, and turns upserts and deletions (with a negative weight)
    /// into retractions and insertions.
    /// - Parameter fields: the first columns of the input.
    private func addNormalization(_ input: RowStream, keys: [Int], fields: [SQLField]) -> RowStream
    {
        var sender = addSender(input, keys: keys)
        // A watermark after this operator learns through it that the input has ended.
        sender.holdsTime = true
        let state = stateName("normalize")
        let details =
            input.fields.map { "\($0.name) \($0.type)" }.joined(separator: ", ")
            + " by " + keys.map { input.fields[$0].name }.joined(separator: ", ")
        return addKeyed(
            "normalize", details, state: state, exchange: [sender], fields: fields,
            schemas: StateExpiry.schemas(of: state) + [StateSchema(state, layout: .key)]
        ) { context in
            let rows = context.wiring.stateStore(state)
            let expiry = StateExpiry(context, state: state)
            let output = context.makeOutput(fields.map(\.type))
            let old = ValueWriter()
            func emit(_ row: Bytes, _ details: RowDetails) {
                var reader = ValueReader(row)
                reader.read(into: output.columns, at: output.addRow(details))
                context.wiring.spend(row.count)
            }
            context.wiring.receive(
                context.node, state: state, lateness: [nil],
                element: { element in
                    var reader = ValueReader(element.value ?? .empty)
                    let isDeletion = reader.integer() ?? 0 < 0
                    let exists = rows.get(element.key) { old.reset().append(raw: $0) }
                    expiry.touch(element.key)
                    if exists, !isDeletion, old.bytes.elementsEqual(reader.rest) { return }
                    if exists { emit(old.bytes, RowDetails(weight: -1, origin: element.origin)) }
                    guard !isDeletion else { return rows.remove(element.key) }
                    rows.put(element.key, reader.rest, isNew: !exists)
                    emit(reader.rest, RowDetails(origin: element.origin))
                }, advance: { $0 },
                flush: {
                    expiry.expire(rows.remove)
                    output.flush()
                })
        }
    }
}
