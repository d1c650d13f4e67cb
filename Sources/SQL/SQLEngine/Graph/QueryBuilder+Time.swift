internal import MillraceStreams
package import SQLValues

// Operators that assign time to rows or merge streams.
extension QueryBuilder {
    func addWatermark(
        _ relation: Relation, column: Int, delay: Int64
    ) throws(ScriptError) -> RowStream {
        let input = try stream(of: relation.inputs[0])
        let delay = min(delay, .max / 2) + query.settings.allowedLateness * 1000
        let name = relation.fields[column].name
        let isDeclared = name != TableDefinition.timeColumn
        var origin = job.nodes[input.node]
        while origin.inputs.count == 1, origin.exchange.isEmpty {
            origin = job.nodes[origin.inputs[0]]
        }
        let scan = origin.id
        return addStep(
            "watermark", "\(name) delay=\(delay / 1000)ms", input: input, fields: relation.fields,
            role: .eventTime
        ) { context in
            let assigner = WatermarkAssigner(
                context, scan: scan, column: column, name: name, delay: delay,
                isDeclared: isDeclared)
            return assigner.receive
        }
    }

    func addProcessingTime(_ relation: Relation) throws(ScriptError) -> RowStream {
        let input = try stream(of: relation.inputs[0])
        return addStep(
            "processingTime", input: input, fields: relation.fields, role: .processingTime
        ) {
            context in
            let times = Column(.timestampLTZ(precision: 3))
            let details = DetailsBuffer()
            return { batch in
                let now = context.wiring.wallTime.pointee
                for row in batch.rows {
                    times.set(row, integer: now * 1000)
                    details.start[row] = batch.details[row]
                    details.start[row].watermark = .min
                }
                context.emit(
                    Batch(
                        columns: batch.columns + [times], rows: batch.rows, details: details.start))
            }
        }
    }

    func addUnion(_ relation: Relation) throws(ScriptError) -> RowStream {
        let inputs = try relation.inputs.map { input throws(ScriptError) in
            try stream(of: input).node
        }
        return addUnion(of: inputs, fields: relation.fields)
    }

    /// Adds a node that passes on the rows of several nodes.
    package func addUnion(of inputs: [Int], fields: [SQLField]) -> RowStream {
        let node = job.nextID
        let query = query
        job.add("union", inputs: inputs) { wiring in
            let context = OperatorContext(wiring, node: node, query: query)
            for input in inputs { context.listen(to: input, context.emit) }
        }
        return RowStream(node: node, fields: fields)
    }
}

/// Row details that an operator changes. Other operators may read those of its input.
final class DetailsBuffer {
    let start = UnsafeMutablePointer<RowDetails>.allocate(capacity: Batch.capacity)

    deinit { start.deallocate() }
}
