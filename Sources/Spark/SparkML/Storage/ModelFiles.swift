internal import MillraceStreams
internal import SQLEngine
internal import SQLValues
internal import SparkConnectors
internal import SparkKernels
internal import SparkPlans
internal import SparkRuntime
internal import SparkWire

/// The directory of one saved stage, with a line of JSON in `metadata`, and Parquet tables.
struct ModelFiles {
    let path: String
    let session: any LearningSession

    private func location(_ part: String) -> String {
        path + (path.hasSuffix("/") ? "" : "/") + part
    }

    func load(_ kind: StageClass) throws -> (Params, (any Model)?) {
        var part = "metadata"
        do {
            let json = try read(part).line
            let saved = try SavedModel(metadata: json, expected: kind) { name in
                part = name
                return try read(name)
            }
            return (saved.params, try saved.model())
        } catch let error as DataError {
            throw SparkError(
                .illegalArgument,
                "cannot load \(kind.name): \(location(part)) is damaged: \(error); copy or save "
                    + "the model again")
        } catch var error as SparkError {
            let advice =
                error.kind == .unsupported || error.message.hasSuffix(".load")
                ? "" : "; check the path, or copy or save the model again"
            error.message += " (while loading \(kind.name) from \(location(part))\(advice))"
            throw error
        }
    }

    /// Whether the part is the metadata of the stage, or of a stage in it.
    private func isText(_ part: String) -> Bool { part.split(separator: "/").last == "metadata" }

    private func read(_ part: String) throws -> ModelTable {
        let relation = MessageWriter<Proto.Relation> {
            $0.add(.read, as: Proto.Read.self) {
                $0.add(.dataSource, as: Proto.Read.DataSource.self) {
                    $0.add(.format, string: isText(part) ? "text" : "parquet")
                    $0.add(.paths, string: location(part))
                }
            }
        }
        let frame = try session.table(of: try ProtoMessage<Proto.Relation>(relation.bytes[...]))
            .dataFrame
        return ModelTable(frame.schema, rows: try session.rows(of: frame))
    }

    /// Writes the metadata last, so that an interrupted save does not load.
    func save(_ params: Params, _ model: (any Model)?, overwrites: Bool) throws {
        if let name = params.given.first(where: { if case .user = $1 { true } else { false } })?.key
        {
            throw SparkError.unsupported("the parameter \(name)", instead: "use regParam")
        }
        let metadata = SavedModel.metadata(params, members: model?.savedMembers ?? [:])
        let tables = try (model?.tables(params) ?? [:]).mapValues { ($0.fields, try $0.stored()) }
        for (fields, rows) in tables.values { try Self.checkSizes(of: rows, fields, params) }
        try clear(overwrites: overwrites)
        for (name, (fields, rows)) in tables { try write(rows, fields, to: name) }
        let line = ModelTable(line: metadata)
        try write(try line.stored(), line.fields, to: "metadata")
    }

    /// Refuses a value that the Parquet reader would refuse, before an old model is deleted.
    private static func checkSizes(of rows: StoredRows, _ fields: [SparkField], _ params: Params)
        throws
    {
        let limit = SQLLimits.valueBytes
        let encoded = ValueWriter()
        guard rows.byteCount > limit else { return }
        for row in rows {
            for (value, field) in zip(row, fields) {
                encoded.reset().append(value)
                guard encoded.count > limit else { continue }
                throw params.error(
                    "cannot save it, because \(field.name) exceeds the limit of \(limit >> 20) "
                        + "MiB; use fewer features or labels")
            }
        }
    }

    func clear(overwrites: Bool) throws {
        try writer(.text, path: path, [SparkField("value", .string)]).clear(overwrites: overwrites)
        session.didWrite(below: path)
    }

    private func write(_ rows: StoredRows, _ fields: [SparkField], to part: String) throws {
        let limits = session.trainingLimits
        try writer(isText(part) ? .text : .parquet, path: location(part), fields).run(
            mode: .append, isCancelled: { (try? limits.checkCancellation()) == nil },
            compute: { _ in .rows(rows) })
    }

    private func writer(_ format: FileFormat, path: String, _ fields: [SparkField]) throws
        -> FileWrite
    {
        try FileWrite(
            format, path: path, options: [:], fields: fields.map { SQLField($0.name, $0.type) },
            partitionBy: [], division: (1, false), threads: 1, in: session.fileSession)
    }
}
