package import SQLLanguage
package import SparkWire

/// A column that describes a row's file. The raw value is the index in `ScanColumn.metadata`.
package enum FileColumn: Int, Sendable {
    /// `input_file_name()`.
    case name
    case metadata

    static let metadataName = "_metadata"

    /// The column that a call stands for.
    fileprivate init?(_ expression: BoundExpression) {
        guard case .call(let kernel) = expression.kind,
            kernel == .inputFileName || kernel == .fileMetadata
        else { return nil }
        self = kernel == .inputFileName ? .name : .metadata
    }
}

extension Analysis {
    func metadataColumn(of relation: Relation) -> BoundExpression? {
        guard let table = relation.fileTables.first(where: { SparkConnector($0) == .files }) else {
            return nil
        }
        var fields = ["file_path", "file_name"].map { SQLField($0, .string) }
        fields += ["file_size", "file_block_start", "file_block_length"].map {
            SQLField($0, .bigint)
        }
        fields.append(SQLField("file_modification_time", .timestampLTZ(precision: 6)))
        if table[option: "Format"] == "parquet" { fields.append(SQLField("row_index", .bigint)) }
        return BoundExpression(.call(.fileMetadata), type: .row(fields))
    }
}

extension Relation {
    /// Replaces `input_file_name()` and `_metadata` with columns that the scans produce.
    package func resolvingFileColumns() throws(SparkError) -> Relation {
        try rewritten { relation, inputs throws(SparkError) in
            try relation.replacingInputs(inputs).resolvingOwnFileColumns()
        }
    }

    private func resolvingOwnFileColumns() throws(SparkError) -> Relation {
        var calls: [BoundExpression] = []
        let width = inputs.first?.fields.count ?? 0
        let kind = kind.replacingCalls { call in
            guard FileColumn(call) != nil else { return nil }
            if !calls.contains(call) { calls.append(call) }
            return .column(width + (calls.firstIndex(of: call) ?? 0), call.type)
        }
        guard !calls.isEmpty, let input = inputs.first else { return self }
        if case .join = kind {
            let wide = try appending(calls)
            guard fileTables.isEmpty else { throw Self.lateFileColumn }
            return wide.keeping(Array(fields.indices))
        }
        return reading(try input.appending(calls), as: kind)
    }

    /// The operator over its input with further columns, which only `kind` reads.
    func reading(_ wide: Relation, as kind: Kind) -> Relation {
        if case .project = kind { return Relation(kind, inputs: [wide], fields: fields) }
        return passing(kind, over: wide).keeping(Array(fields.indices))
    }

    /// The relation with a further column for each call.
    private func appending(_ calls: [BoundExpression]) throws(SparkError) -> Relation {
        let kinds = calls.compactMap { FileColumn($0) }
        let all = fields + calls.map { SQLField("$file", $0.type) }
        let tables = fileTables
        let readsFiles = tables.contains { SparkConnector($0) == .files }
        func unnamed() throws(SparkError) -> Relation {
            guard !readsFiles, !kinds.contains(.metadata) else { throw Self.lateFileColumn }
            let values = references + calls.map { _ in .literal(.string(""), .string) }
            return Relation(.project(values), inputs: [self], fields: all)
        }
        guard !tables.isEmpty else { return try unnamed() }

        switch kind {
        case .scan(let table, let columns):
            return Relation(
                .scan(table, columns + kinds.map { .metadata($0.rawValue) }), fields: all)
        case .project(let expressions):
            let wide = try inputs[0].appending(calls)
            return Relation(
                .project(expressions + wide.references.suffix(calls.count)), inputs: [wide],
                fields: all)
        case .filter, .tableFunction, .spark(.watermark), .spark(.observe), .spark(.partitioning):
            return passing(kind, over: try inputs[0].appending(calls))
        // The operators that find the partitions of `repartition` and `repartitionByRange`.
        case .spark(.shares): return passing(kind, over: try inputs[0].appending(calls))
        case .sort(_, nil, 0) where inputs[0].isPartitioningMark || fields.contains(.partition):
            return passing(kind, over: try inputs[0].appending(calls))
        case .union where !kinds.contains(.metadata):
            let wide = try inputs.map { input throws(SparkError) in try input.appending(calls) }
            return Relation(.union, inputs: wide, fields: all)
        case .join where kinds == [.name] && inputs.allSatisfy(\.hasFileSource):
            throw SparkError(
                .analysis,
                "[MULTI_SOURCES_UNSUPPORTED_FOR_EXPRESSION] input_file_name() does not support "
                    + "more than one source. Add it as a column before the join.")
        case .join(let join) where !readsFiles && !inputs.allSatisfy(\.isStreaming):
            if let wide = try appending(calls, through: join) { return wide }
            return try unnamed()
        // In Spark, the name after these steps depends on the physical plan. A shuffle empties it.
        default: return try unnamed()
        }
    }

    /// Takes the columns from the side that Spark's broadcast join would not broadcast.
    private func appending(
        _ calls: [BoundExpression], through join: JoinSpec
    ) throws(SparkError) -> Relation? {
        let side = inputs[0].fileTables.isEmpty || join.kind == .right ? 1 : 0
        let isKept = side == 0 ? join.kind != .full : join.kind == .inner || join.kind == .right
        guard isKept else { return nil }

        var sides = inputs
        sides[side] = try inputs[side].appending(calls)
        let start = side == 0 ? inputs[0].fields.count : fields.count
        var all = fields
        all.insert(contentsOf: sides[side].fields.suffix(calls.count), at: start)

        let columns: [BoundExpression] = inputs.flatMap(\.fields).enumerated().map { index, field in
            .column(index < start ? index : index + calls.count, field.type)
        }
        var shifted = join
        shifted.condition = join.condition?.substituting(columns)
        return Relation(.join(shifted), inputs: sides, fields: all)
            .movingToEnd(start..<start + calls.count)
    }

    /// Spark's check for several sources does not count Iceberg tables.
    private var hasFileSource: Bool { fileTables.contains { $0[option: "STORE"] != "iceberg" } }

    private static let lateFileColumn = SparkError.unsupported(
        "input_file_name() and _metadata after a join, an aggregation, a window function, a sort, "
            + "a limit or cache()",
        instead: "add the value with withColumn directly after the read")

    /// An operator that keeps its input's columns, over an input with further ones. They come last.
    private func passing(_ kind: Kind, over wide: Relation) -> Relation {
        let width = inputs[0].fields.count
        let wideWidth = wide.fields.count
        let all = Array(fields[..<width] + wide.fields[width...] + fields[width...])
        let order = [0..<width, wideWidth..<all.count, width..<wideWidth].flatMap { $0 }
        return Relation(kind, inputs: [wide], fields: all).keeping(order)
    }

    fileprivate var fileTables: [TableDefinition] {
        scannedTables.filter { table in
            SparkConnector(table) == .files
                || ["delta", "iceberg"].contains(table[option: "STORE"])
        }
    }
}
