internal import MillraceFormats
internal import SQLLanguage
internal import SparkPlans
internal import SparkWire

// Decides which requests concern permanent tables.
extension Session {
    var hasTables: Bool { data.catalog.isInUse(data.config) }

    private func ask(_ operation: Unicode.Scalar, _ message: ArraySlice<UInt8>) throws(SparkError)
        -> [UInt8]?
    { try data.catalog.send(operation, message, views: tableNames, of: data) }

    /// Runs a write to a table, a merge, or a command of `DeltaTable`.
    func runOnTables(_ command: ProtoMessage<Proto.Command>) throws(SparkError) {
        _ = try ask("C", command.encoded)
    }

    /// Runs a statement on permanent tables.
    /// - Parameter input: The relation that it was parsed from, with the DataFrames that it names.
    /// - Returns: the encoded relation of its result; nil if it has none.
    func runOnTables(
        _ statement: TableStatement, from input: ProtoMessage<Proto.Relation>
    ) throws(SparkError) -> [UInt8]? {
        let writer = JSONWriter()
        try reportingErrors { try writer.encode(statement) }
        let json = writer.withBytes { Array($0) }

        var request = MessageWriter<Proto.WithRelations>()
        request.add(.root, as: Proto.Relation.self) { root in
            root.add(.extension, as: Google.AnyMessage.self) { $0.add(.value, bytes: json) }
        }
        let wrapper = try input.child(.withRelations, as: Proto.WithRelations.self)
        for reference in try wrapper.messages(.references, as: Proto.Relation.self) {
            request.add(.references, bytes: Array(reference.encoded))
        }
        return try ask("Q", request.bytes[...])
    }

    /// Runs a method of `spark.catalog`; nil if `CatalogCalls` should.
    func catalogResult(
        of call: ProtoMessage<Proto.Catalog>
    ) throws(SparkError) -> ProtoMessage<Proto.Relation>? {
        switch try call.choice().field {
        case .dropTempView, .dropGlobalTempView, .isCached, .cacheTable, .uncacheTable, .clearCache,
            .refreshTable, .refreshByPath, .listFunctions, .getFunction, .functionExists, nil:
            return nil
        case .createTable, .createExternalTable, .createDatabase, .dropDatabase, .dropTable,
            .dropView:
            break
        default: guard hasTables else { return nil }
        }
        guard let result = try ask("K", call.encoded) else { return nil }
        return try ProtoMessage(result[...])
    }

    /// Replaces the table of `toTable` by its format and location. A table of a configured Iceberg
    /// catalog remains, because its sink resolves the name without Python.
    func resolvingTable(
        of stream: ProtoMessage<Proto.WriteStreamOperationStart>
    ) throws(SparkError) -> ProtoMessage<Proto.WriteStreamOperationStart> {
        guard let name = stream.string(.tableName) else { return stream }
        let catalogs = [
            name.prefix { $0 != "." }.filter { $0 != "`" },
            setting("spark.sql.defaultCatalog") ?? "spark_catalog",
        ]
        let isInCatalog =
            data.currentNamespace.isEmpty
            && catalogs.contains { catalog in
                let prefix = "spark.sql.catalog.\(catalog)."
                let type = setting(prefix + "type") ?? setting(prefix + "catalog-impl")
                // The warehouse stands in for the session catalog's Hive metastore.
                return type != nil && (catalog != "spark_catalog" || type != "hive")
            }
        let isPath = name.contains("/") && !name.lowercased().hasPrefix("delta.")
        if ["", "iceberg"].contains(stream.string(.format)?.lowercased() ?? ""),
            isInCatalog || isPath
        {
            return stream
        }
        guard let resolved = try ask("S", stream.encoded) else { return stream }
        return try ProtoMessage(resolved[...])
    }
}

extension SessionData {
    var currentNamespace: [String] { catalog.currentNamespace }

    func permanentTable(_ read: ProtoMessage<Proto.Read>) throws(SparkError) -> [UInt8]? {
        let table = try read.child(.namedTable, as: Proto.Read.NamedTable.self)
        let name = table.string(.unparsedIdentifier)?.lowercased() ?? ""
        guard !name.hasPrefix("global_temp."), name.contains(".") || catalog.isInUse(config) else {
            return nil
        }
        return try catalog.send("T", read.encoded, of: self)
    }

    func deltaResult(_ relation: ProtoMessage<Proto.Relation>) throws(SparkError) -> [UInt8]? {
        try catalog.send("R", relation.encoded, of: self)
    }
}
