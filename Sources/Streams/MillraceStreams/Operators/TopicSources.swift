public import MillraceBase

extension Job {
    /// Reads the values of a topic's committed records, each partition in order. Tombstones are
    /// skipped.
    /// - Parameter start: where the job's first run starts; nil is the beginning.
    @inlinable
    public func topic<Element: ~Escapable>(
        _ name: String, as format: Format<Element>, from start: StartingPoint? = nil
    ) -> DataStream<Element> {
        let id = nextID
        prepareSource(name, warning: format.readWarning(), from: start)
        add("topic", topic: name, types: "\(Element.self)", role: .source) { wiring in
            let output: Receive<Element> = wiring.checkedSourceOutput(of: id)
            wiring.source(id, format.read(name, in: wiring, node: id, to: output))
        }
        return DataStream(job: self, node: id)
    }

    /// Reads a topic's committed records with their keys, headers and positions, including
    /// tombstones.
    /// - Parameter start: where the job's first run starts; nil is the beginning.
    @inlinable
    public func records<Key: SendableMetatype, Value: SendableMetatype>(
        _ name: String, key keyFormat: Format<Key>, as format: Format<Value>,
        from start: StartingPoint? = nil
    ) -> DataStream<TopicRecord<Key, Value>> {
        let id = nextID
        prepareSource(name, warning: format.readWarning() ?? keyFormat.readWarning(), from: start)
        add("topic", topic: name, types: "TopicRecord<\(Key.self), \(Value.self)>", role: .source) {
            wiring in
            let readKey = keyFormat.decode(name, in: wiring, isKey: true)
            let readValue = format.decode(name, in: wiring)
            let output: Receive<TopicRecord<Key, Value>> = wiring.checkedSourceOutput(of: id)
            wiring.source(id) { records in
                records.forEachWithDetails { raw, details in
                    do {
                        let key = try raw.keyBytes.map { bytes in
                            do { return try Format<Key>.element(from: bytes, by: readKey) } catch {
                                throw FormatError("invalid key: \(error)")
                            }
                        }
                        let value = try raw.valueBytes.map {
                            try Format<Value>.element(from: $0, by: readValue)
                        }
                        var record = TopicRecord(
                            key: key, value: value, headers: details.headers,
                            timestamp: Timestamp(raw.time), topic: name,
                            partition: Int(details.partition), offset: details.offset)
                        output(&record, Timestamp(raw.time))
                    } catch { wiring.reject(id, error) }
                }
            }
        }
        return DataStream(job: self, node: id)
    }

    /// Reads whole records, with their keys as bytes.
    @inlinable
    public func records<Value: SendableMetatype>(
        _ name: String, as format: Format<Value>, from start: StartingPoint? = nil
    ) -> DataStream<TopicRecord<[UInt8], Value>> {
        records(name, key: .bytes, as: format, from: start)
    }

    @usableFromInline
    package func prepareSource(_ topic: String, warning: String?, from point: StartingPoint?) {
        if let warning { warn("topic \(topic): \(warning)") }
        if let point { start(topic, from: point) }
    }
}

extension Wiring {
    /// A source's output that keeps out-of-range Kafka timestamps away from the watermark.
    @inlinable
    package func checkedSourceOutput<Element: ~Escapable>(of node: Int) -> Receive<Element> {
        let output: Receive<Element> = sourceOutput(of: node)
        guard isTimed(node) else { return output }
        return { element, time in
            guard time.isSupported else {
                return self.reject(node, FormatError("the record's timestamp is out of range"))
            }
            output(&element, time)
        }
    }
}
