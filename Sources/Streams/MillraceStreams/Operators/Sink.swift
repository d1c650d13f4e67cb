public import MillraceBase

/// Where a stream's elements go. A `read_committed` consumer sees each result exactly once.
public struct Sink<Element: ~Escapable> {
    /// Writes an element, given the key of its table entry, if any, and its event time.
    @usableFromInline package typealias Emit = (Element, Bytes?, Timestamp) -> Void

    /// The name of the topic or of the connector.
    @usableFromInline package let topic: String
    @usableFromInline package var connector: (any SinkConnector)?
    /// The element type, if the connector takes rows.
    @usableFromInline package var rowType: (any Decodable.Type)?
    /// Returns why the connector cannot write rows with these columns, or nil.
    @usableFromInline package var checkSchema: (@Sendable (RowSchema) -> String?)?
    /// Whether `Emit` gets a table's key as JSON instead of its stored bytes.
    @usableFromInline package var hasJSONKeys = false
    /// Whether the connector's name gets a number if another sink already has it.
    @usableFromInline package var numbersName = false
    /// Set if the sink is a dashboard panel.
    @usableFromInline package var panel: PanelSink<Element>?
    /// Why the sink cannot be used.
    @usableFromInline package var problem: String?
    @usableFromInline package let emitter: @Sendable (TopicWriter) -> Emit

    @inlinable
    package init(
        topic: String, problem: String?, emitter: @escaping @Sendable (TopicWriter) -> Emit
    ) { (self.topic, self.problem, self.emitter) = (topic, problem, emitter) }

    /// Writes each element as a record's value. A table's records have its keys; a stream's records
    /// have no key.
    @inlinable
    public static func topic(_ name: String, as format: Format<Element>) -> Sink<Element> {
        Sink(topic: name, problem: format.writeProblem) { writer in
            let write = format.write(to: writer)
            return { element, key, time in
                do {
                    try write(element) { writer.write(key: key, value: $0, time: time) }
                } catch { writer.reject(error, key: key) }
            }
        }
    }

    /// Writes each element with a key, so that elements with equal keys go to one partition.
    @inlinable
    public static func topic<Key: StreamKey>(
        _ name: String, as format: Format<Element>, key: @escaping @Sendable (Element) -> Key
    ) -> Sink<Element> {
        let values = topic(name, as: format).emitter
        return Sink(topic: name, problem: format.writeProblem) { writer in
            let (emit, coding) = (values(writer), KeyCoding<Key>())
            return { element, _, time in
                do {
                    try coding.withBytes(key(element)) { emit(element, $0.bytes, time) }
                } catch { writer.reject(error, key: nil) }
            }
        }
    }

    /// Copies the source record that the element came from: its key, value, headers and timestamp.
    /// After a shuffle that record is not available, and the element is written in `format`.
    @inlinable
    public static func topic(_ name: String, originalOr format: Format<Element>) -> Sink<Element> {
        let values = topic(name, as: format).emitter
        return Sink(topic: name, problem: format.writeProblem) { writer in
            let emit = values(writer)
            return { element, key, time in
                if !writer.writeOriginal() { emit(element, key, time) }
            }
        }
    }

    /// Adds the sink's node to a job.
    /// - Parameters:
    ///   - key: the key type of a table.
    ///   - deletes: whether the table writes tombstones.
    @inlinable
    package func add(
        to job: Job, input: Int, types: String, key: (any Decodable.Type)? = nil,
        deletes: Bool = false, listen: @escaping @Sendable (Wiring, TopicWriter) -> Void
    ) {
        if let problem { job.refuse("\(connector == nil ? "topic" : "sink") \(topic): \(problem)") }
        let (id, name) = (job.nextID, numbersName ? job.unusedSinkName(topic) : topic)
        let outbox = connector.map {
            job.addSink(
                $0, name: name, rowType: rowType, keyType: key, deletes: deletes, check: checkSchema
            )
        }
        let (topic, layout) = (outbox?.topic ?? name, outbox?.layout)
        job.add("to", topic: topic, inputs: [input], types: types, role: .sink) { wiring in
            listen(wiring, TopicWriter(wiring, node: id, topic: topic, layout: layout))
        }
    }
}

extension Sink {
    /// Writes whole records: keys, values or tombstones, headers and timestamps. The key's hash
    /// selects the partition.
    @inlinable
    public static func records<Key: SendableMetatype, Value: SendableMetatype>(
        _ name: String, key keyFormat: Format<Key>, as format: Format<Value>
    ) -> Sink where Element == TopicRecord<Key, Value> {
        Sink(topic: name, problem: format.writeProblem ?? keyFormat.writeProblem) { writer in
            let writeKey = keyFormat.write(to: writer, isKey: true)
            let writeValue = format.write(to: writer)
            return { record, tableKey, eventTime in
                let time = record.timestamp == .none ? eventTime : record.timestamp
                func write(_ key: Bytes?) {
                    guard let value = record.value else {
                        return writer.write(
                            key: key, value: nil, headers: record.headers, time: time)
                    }
                    do {
                        try writeValue(value) {
                            writer.write(key: key, value: $0, headers: record.headers, time: time)
                        }
                    } catch { writer.reject(error, key: key) }
                }
                guard let key = record.key else { return write(tableKey) }
                do { try writeKey(key) { write($0) } } catch { writer.reject(error, key: nil) }
            }
        }
    }

    /// Writes whole records whose keys are bytes.
    @inlinable
    public static func records<Value: SendableMetatype>(
        _ name: String, as format: Format<Value>
    ) -> Sink where Element == TopicRecord<[UInt8], Value> {
        records(name, key: .bytes, as: format)
    }
}
