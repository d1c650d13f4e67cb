extension Job {
    /// Reads the records of a source connector.
    /// - Parameters:
    ///   - name: identifies the source's checkpoint and its journal topic `JOB.in.NAME`. A source
    ///     with a new name starts over.
    ///   - partitions: of a new journal. Each partition is read by one lane, in order.
    @inlinable
    public func source<Element: ~Escapable>(
        _ connector: some SourceConnector, name: String, as format: Format<Element>,
        partitions: Int = 1
    ) -> DataStream<Element> {
        let id = nextID
        let topic = addSource(connector, name: name, partitions: partitions)
        if let warning = format.readWarning() { warn("source \(name): \(warning)") }
        add("source", topic: topic, types: "\(Element.self)", role: .source) { wiring in
            let output: Receive<Element> = wiring.checkedSourceOutput(of: id)
            wiring.source(id, format.read(topic, in: wiring, node: id, to: output))
        }
        return DataStream(job: self, node: id)
    }

    /// - Returns: the journal topic.
    @usableFromInline
    package func addSource(
        _ connector: any SourceConnector, name: String, partitions: Int
    ) -> String {
        let taken = connectors.sources.map(\.name)
        if let problem = connectors.problem(withName: name, among: taken) { refuse(problem) }
        if !(1...1000).contains(partitions) {
            refuse("source \(name): partitions must be from 1 to 1000, not \(partitions)")
        }
        let topic = connectors.journal(of: name)
        connectors.sources.append(
            PlannedSource(name: name, topic: topic, partitions: partitions, connector: connector))
        return topic
    }

    /// - Parameter isSQL: whether an earlier version of the job may have written typed rows to a
    ///   sink without a schema.
    /// - Returns: the outbox topic.
    @usableFromInline
    package func addSink(
        _ connector: any SinkConnector, name: String, schema: RowSchema?, isSQL: Bool = false
    ) -> String {
        let taken = connectors.sinks.map(\.name)
        if let problem = connectors.problem(withName: name, among: taken) { refuse(problem) }
        let topic = connectors.outbox(of: name)
        connectors.sinks.append(
            PlannedSink(
                name: name, topic: topic, connector: connector, schema: schema,
                requiresJSONRows: schema == nil ? isSQL : !connector.readsTypedRows))
        return topic
    }
}

extension Sink where Element: ~Escapable {
    /// Passes each element to a sink connector, encoded in `format`.
    /// - Parameter name: identifies the sink's position and its outbox topic `JOB.out.NAME`.
    @inlinable
    public static func connector(
        _ connector: some SinkConnector, name: String, as format: Format<Element>
    ) -> Sink<Element> {
        var sink = topic(name, as: format)
        sink.connector = connector
        return sink
    }
}
