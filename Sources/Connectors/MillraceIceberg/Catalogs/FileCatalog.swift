internal import MillraceBase
internal import MillraceConnectors
internal import MillraceStreams

/// Finds and changes the current version of one table.
protocol TableCatalog: AnyObject {
    /// - Returns: nil if the table does not exist.
    func load() throws -> TableMetadata?
    /// Does nothing if the table exists.
    func create(_ table: NewTable) throws
    /// - Parameter base: the last result of `load` or `commit`.
    /// - Returns: nil if another commit came first.
    /// - Throws: `CommitRefused`, or another error if the outcome is unknown.
    func commit(_ change: TableChange, on base: TableMetadata) throws -> TableMetadata?
}

/// A commit has certainly not taken effect.
struct CommitRefused: Error { let cause: any Error }

/// The `hadoop` catalog: creating `metadata/vN.metadata.json` commits version N.
final class FileCatalog: TableCatalog {
    private static let hint = "metadata/version-hint.text"

    private let files: TableFiles
    private let context: ConnectorContext
    private let isReadOnly: Bool
    private var version = 0
    private var isStoreChecked = false

    init(_ files: TableFiles, context: ConnectorContext, isReadOnly: Bool) {
        self.files = files
        self.context = context
        self.isReadOnly = isReadOnly
    }

    private func name(_ version: Int) -> String { "metadata/v\(version).metadata.json" }
    private func path(_ version: Int) -> String { "\(files.location)/\(name(version))" }

    func load() throws -> TableMetadata? {
        // The hint can be stale or missing, or change while it is read.
        let text = try? files.readIfPresent("\(files.location)/\(Self.hint)")
        let hinted = Int(UInt32(String(decoding: text ?? [], as: UTF8.self)) ?? 0)
        version = try hinted > 0 && files.store.exists(name(hinted)) ? hinted : listedVersion()
        guard version > 0 else { return nil }
        while try files.store.exists(name(version + 1)) { version += 1 }
        let table = try TableMetadata(JSONTree(document: files.read(path(version)), path(version)))
        guard Self.resolved(table.location) == Self.resolved(files.location) else {
            throw refusal(
                "the Iceberg table in \(files.location) was copied or moved from "
                    + "\(table.location), and still refers to the files there; move it back, or "
                    + "write to another table"
            )
        }
        if version != hinted, !isReadOnly { try writeHint() }
        return table
    }

    private static func resolved(_ location: String) -> String {
        let path = TableFiles.normalized(location)
        return SystemFiles.resolved(path) ?? path
    }

    private func listedVersion() throws -> Int {
        var paths: [String] = []
        if !isReadOnly { try files.store.create() }
        do {
            try files.store.list { path, isDirectory in
                isDirectory ? path == "metadata" : path.hasSuffix(".metadata.json")
            } visit: {
                paths.append($0.path)
            }
        } catch  where isReadOnly {
            // The directory of a table that does not exist yet cannot be listed.
            return 0
        }
        return try paths.reduce(0) { highest, path in
            guard let number = UInt32(path.filter(\.isNumber)), path == name(Int(number)) else {
                throw refusal(
                    "\(files.location) has a table of another catalog, or compressed metadata; "
                        + "use a REST catalog, or write to another table"
                )
            }
            return max(highest, Int(number))
        }
    }

    func create(_ table: NewTable) throws {
        try checkStore()
        _ = try files.store.writeIfAbsent(
            name(1), contents: table.metadata(at: files.location).bytes)
    }

    func commit(_ change: TableChange, on base: TableMetadata) throws -> TableMetadata? {
        try checkStore()
        let kept = max(base.number("write.metadata.previous-versions-max") ?? 100, 1)
        let previous = object([
            "timestamp-ms": base.json["last-updated-ms"], "metadata-file": path(version),
        ])
        let json = try change.applied(to: base).setting([
            "metadata-log": Array((base.json[list: "metadata-log"] + [previous]).suffix(kept))
        ])
        let bytes = json.bytes
        guard try files.store.exists(name(version)),
            try files.store.writeIfAbsent(name(version + 1), contents: bytes)
                || files.read(path(version + 1)) == bytes
        else { return nil }
        // Versions are removed in ascending order. If the base is gone, the name may have been
        // free only because that version was removed too.
        guard try files.store.exists(name(version)) else {
            throw ConnectorError("other writers changed the table many times during a commit")
        }
        version += 1
        try writeHint()
        if base[property: "write.metadata.delete-after-commit.enabled"] == "true" {
            context.attempt("remove old metadata files") {
                try removeVersions(before: version - kept, of: base)
            }
        }
        return try TableMetadata(json)
    }

    private func writeHint() throws {
        try files.store.write(Self.hint, contents: Array("\(version)".utf8))
    }

    private func removeVersions(before end: Int, of base: TableMetadata) throws {
        var first = end
        while first > 1, try files.store.exists(name(first - 1)) { first -= 1 }
        guard first < end else { return }
        // Iceberg keeps the files that the log no longer has. Removing only later ones would leave
        // a gap, into which a stale writer could commit.
        let logged = base.json[list: "metadata-log"].compactMap { $0["metadata-file"]?.text }
        guard base.isCreatedByMillrace || logged.contains(where: { $0.hasSuffix(name(first)) })
        else { return }
        for old in first..<end { try files.store.remove(name(old)) }
    }

    private func checkStore() throws {
        for _ in 0..<2 where !isStoreChecked {
            isStoreChecked = try !files.store.writeIfAbsent(
                "metadata/_millrace-probe", contents: [0x0A])
        }
        guard !isStoreChecked else { return }
        throw refusal(
            "the store of \(files.location) ignores conditional writes, so commits could "
                + "overwrite each other; use a REST catalog"
        )
    }
}

extension ConnectorContext {
    /// Runs maintenance, whose failure is shown in the job's status but does not stop the sink.
    func attempt(_ action: String, _ body: () throws -> Void) {
        do {
            try body()
            resolve(action)
        } catch { if !isCancelled { report("cannot \(action): \(error)", about: action) } }
    }
}
