internal import SQLLanguage
internal import SQLPython
internal import SparkPlans
internal import SparkRuntime
internal import SparkWire

/// The version of a Delta or Iceberg table that an overwrite replaces. The query of that write
/// reads the same version.
struct TablePin {
    static let option = "millrace.version"

    /// The text of a `Pin` in _millrace/stores/pins.py.
    let version: String
    /// The query's reads of the table's latest version.
    let scans: Set<TableDefinition>

    /// The plan with these reads fixed at the version.
    func applied(to root: Relation, except isKept: (Relation) -> Bool = { _ in false }) -> Relation
    {
        guard root.scannedTables.contains(where: scans.contains) else { return root }
        return root.rewritten { relation, inputs in
            if isKept(relation) { return relation }
            guard case .scan(var table, let columns) = relation.kind, scans.contains(table) else {
                return relation.with(relation.kind, inputs: inputs)
            }
            table.options.append(SQLOption(Self.option, version))
            return relation.with(.scan(table, columns), inputs: inputs)
        }
    }
}

extension SessionData {
    /// Nil unless the call names the latest version of a Delta or Iceberg table.
    private func latestVersion(of call: DataSourceCall) throws(SparkError) -> String? {
        let internals = [TablePin.option, "millrace.snapshot", "millrace.pinned"]
        guard call.store == .delta || call.store == .iceberg,
            internals.allSatisfy({ call[$0] == nil })
        else { return nil }

        let text = try ask("H", of: call)
        return text.isEmpty ? nil : text
    }

    /// The versions that the plan's reads of such tables would get now.
    func latestVersions(in relation: Relation) throws(SparkError) -> [TableDefinition: String] {
        var versions: [TableDefinition: String] = [:]
        for table in Set(relation.scannedTables) where SparkConnector(table) == .python {
            let entries = Dictionary(table.options.map { ($0.key, $0.value) }) { _, last in last }
            versions[table] = try latestVersion(of: DataSourceCall(entries))
        }
        return versions
    }

    /// Nil for a destination without versions.
    func pin(_ target: DataSourceCall, for query: Relation) throws(SparkError) -> TablePin? {
        guard let version = try latestVersion(of: target) else { return nil }
        return try pin(at: version, for: query)
    }

    /// Keeps the persisted parts whose rows come from that version.
    func pinned(_ relation: Relation, at version: String) throws(SparkError) -> Relation {
        let pin = try pin(at: version, for: relation)
        let isCurrent = persisted.holds(version, of: pin.scans)
        return pin.applied(to: relation) { isCurrent && persisted.stores($0) }
    }

    private func pin(at version: String, for query: Relation) throws(SparkError) -> TablePin {
        let table = version.prefix { $0 != " " }
        let own = try latestVersions(in: query).filter { $0.value.hasPrefix(table + " ") }
        return TablePin(version: version, scans: Set(own.keys))
    }

    /// Computes the rows of a write. It bypasses caches that can hold another version.
    func result(
        of frame: DataFrame, at pin: TablePin? = nil, plan: QueryResult.Planner?
    ) throws(SparkError) -> QueryResult {
        var relation = try batchRelation(frame)
        if let pin {
            relation =
                persisted.holdsOnly(pin.version, of: pin.scans)
                ? pin.applied(to: relation) : try executable(pin.applied(to: frame.relation))
        }
        return try BatchQuery.write(
            relation, origin: RequestScope.current?.origin, settings: settings, in: server.queries,
            isCancelled: RequestScope.cancellation, plan: plan)
    }
}
