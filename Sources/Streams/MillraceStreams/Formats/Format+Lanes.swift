public import MillraceBase

// The readers and writers of a lane, which use the schema registry if the format has one.
extension Format where Element: ~Escapable {
    @inlinable
    package func read(
        _ topic: String, in wiring: Wiring, node: Int, to output: @escaping Receive<Element>
    ) -> (borrowing Records) -> Void {
        guard wiring.hasRegistry, let read = laneDecoder?(wiring, topic, false) else {
            return reader(wiring, node, output)
        }
        return { records in
            records.forEach { (value, time: Timestamp) in
                do { try read(value) { output(&$0, time) } } catch { wiring.reject(node, error) }
            }
        }
    }

    @inlinable
    package func decode(_ topic: String, in wiring: Wiring, isKey: Bool = false) -> Read<Element> {
        if wiring.hasRegistry, let laneDecoder {
            laneDecoder(wiring, topic, isKey)
        } else {
            decoder()
        }
    }

    @inlinable
    package func write(to sink: TopicWriter, isKey: Bool = false) -> Write<Element> {
        if sink.wiring.hasRegistry, let laneWriter { laneWriter(sink, isKey) } else { writer() }
    }
}
