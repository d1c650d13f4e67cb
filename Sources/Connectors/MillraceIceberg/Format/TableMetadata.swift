package import MillraceBase

/// One version of a table. Members that Millrace does not know are kept.
package struct TableMetadata {
    package let json: JSONTree
    let uuid: String
    let location: String
    package let schema: JSONTree
    package let lastColumnID: Int
    let lastSequence: Int
    let specID: Int
    /// The head of the branch `main`.
    package let snapshot: JSONTree?

    package init(_ json: JSONTree) throws {
        let version = try json.count("format-version")
        guard version == 2 else {
            throw refusal(
                "the Iceberg table has format version \(version), and Millrace writes version 2; "
                    + (version < 2
                        ? "set its property format-version to 2" : "write to another table"))
        }
        self.json = json
        uuid = try json.requiredText("table-uuid")
        location = try json.requiredText("location").withoutFinalSlashes
        lastColumnID = try json.count("last-column-id", limit: 1 << 30)
        lastSequence =
            json["last-sequence-number"] == nil ? 0 : try json.count("last-sequence-number")
        specID = try json.count("default-spec-id")
        let schemaID = try json.count("current-schema-id")
        let head = json[int: "current-snapshot-id"] ?? -1
        snapshot = json[list: "snapshots"].last { $0[int: "snapshot-id"] == head }
        guard let schema = json[list: "schemas"].last(where: { $0[int: "schema-id"] == schemaID }),
            snapshot != nil || head == -1
        else { throw damage("its current schema or snapshot is missing") }
        self.schema = schema
    }

    package var snapshots: [JSONTree] { json[list: "snapshots"] }
    var snapshotID: Int? { snapshot?[int: "snapshot-id"] }

    /// A snapshot and those before it, until the first that has expired.
    func ancestors(of id: Int?) -> [JSONTree] {
        var all = Dictionary(snapshots.map { ($0.id, $0) }) { $1 }
        var line = [JSONTree]()
        var next = id
        while next != nil, let snapshot = all.removeValue(forKey: next) {
            line.append(snapshot)
            next = snapshot.parentID
        }
        return line
    }

    /// Every release has given its tables these properties.
    var isCreatedByMillrace: Bool {
        NewTable.initialProperties.keys.allSatisfy { self[property: $0] != nil }
    }

    subscript(property name: String) -> String? { json["properties"]?[name]?.text }

    func number(_ property: String) -> Int? {
        self[property: property].flatMap { Int($0) }.map { max($0, 0) }
    }

    /// The time for the next change. Readers refuse a history that goes backwards.
    var nextTime: Int { max(Int(SystemClock.milliseconds()), json[int: "last-updated-ms"] ?? 0) }
}

/// What a new table starts with.
struct NewTable {
    static let initialProperties = [
        "write.metadata.delete-after-commit.enabled": "true",
        "write.metadata.previous-versions-max": "20",
        SnapshotExpiry.countProperty: "1000",
    ]

    let schema: SchemaMerge
    let partitionFields: [JSONTree]
    let properties: [String: String]

    var spec: JSONTree { object(["spec-id": 0, "fields": partitionFields]) }

    func metadata(at location: String) -> JSONTree {
        object([
            "format-version": 2, "table-uuid": Uuid.random().standardText, "location": location,
            "last-sequence-number": 0, "last-updated-ms": Int(SystemClock.milliseconds()),
            "last-column-id": schema.lastID, "current-schema-id": 0, "schemas": [schema.schema],
            "default-spec-id": 0, "partition-specs": [spec],
            "last-partition-id": 999 + partitionFields.count,
            "default-sort-order-id": 0,
            "sort-orders": [object(["order-id": 0, "fields": [Int]()])],
            "properties": properties, "current-snapshot-id": -1, "snapshots": [Int](),
        ])
    }
}

/// The contents of one commit.
package struct TableChange {
    var schema: SchemaMerge?
    var snapshot: JSONTree?
    var properties: [String: String] = [:]
    var expired: [Int] = []

    private func numberedSchema(_ base: TableMetadata) throws -> JSONTree? {
        let last = try base.json[list: "schemas"].map { try $0.count("schema-id") }.max() ?? 0
        return schema?.schema.setting(["schema-id": last + 1])
    }

    private func branch(_ base: TableMetadata) -> JSONTree {
        (base.json["refs"]?["main"] ?? .null).setting([
            "type": "branch", "snapshot-id": snapshot?["snapshot-id"],
        ])
    }

    /// The next metadata file.
    package func applied(to base: TableMetadata) throws -> JSONTree {
        var json = base.json.setting([
            "last-updated-ms": snapshot?[int: "timestamp-ms"] ?? base.nextTime,
            "properties": properties.reduce(base.json["properties"] ?? object([:])) {
                $0.setting([$1.key: $1.value])
            },
        ])
        if let added = try numberedSchema(base) {
            json = json.setting([
                "schemas": json[list: "schemas"] + [added], "current-schema-id": added["schema-id"],
                "last-column-id": schema?.lastID,
            ])
        }
        guard let snapshot else { return json }
        func isKept(_ entry: JSONTree) -> Bool { !expired.contains(entry.id ?? -1) }
        // With a gap in the log, a query for a time in the gap would read an earlier snapshot.
        let log = Array(json[list: "snapshot-log"].reversed().prefix(while: isKept).reversed())
        let logged = object([
            "snapshot-id": snapshot["snapshot-id"], "timestamp-ms": snapshot["timestamp-ms"],
        ])
        return json.setting([
            "current-snapshot-id": snapshot["snapshot-id"],
            "last-sequence-number": snapshot["sequence-number"],
            "refs": (json["refs"] ?? .null).setting(["main": branch(base)]),
            "snapshots": json[list: "snapshots"].filter(isKept) + [snapshot],
            "snapshot-log": log + [logged],
        ])
    }

    /// The body of a REST commit.
    package func request(on base: TableMetadata) throws -> JSONTree {
        var requirements = [object(["type": "assert-table-uuid", "uuid": base.uuid])]
        var updates: [JSONTree] = []
        if let added = try numberedSchema(base) {
            requirements += [
                object([
                    "type": "assert-current-schema-id",
                    "current-schema-id": base.schema["schema-id"],
                ]),
                object([
                    "type": "assert-last-assigned-field-id",
                    "last-assigned-field-id": base.lastColumnID,
                ]),
            ]
            updates += [
                object(["action": "add-schema", "schema": added, "last-column-id": schema?.lastID]),
                object(["action": "set-current-schema", "schema-id": -1]),
            ]
        }
        if let snapshot {
            requirements.append(
                object([
                    "type": "assert-ref-snapshot-id", "ref": "main",
                    "snapshot-id": base.snapshotID?.tree ?? JSONTree.null,
                ]))
            updates += [
                object(["action": "add-snapshot", "snapshot": snapshot]),
                branch(base).setting(["action": "set-snapshot-ref", "ref-name": "main"]),
            ]
        }
        if !properties.isEmpty {
            updates.append(object(["action": "set-properties", "updates": properties]))
        }
        // Some catalogs accept only one snapshot in each update.
        updates += expired.map { object(["action": "remove-snapshots", "snapshot-ids": [$0]]) }
        return object(["requirements": requirements, "updates": updates])
    }
}

extension TableChange {
    package init(snapshot: JSONTree? = nil, properties: [String: String] = [:]) {
        self.init(schema: nil, snapshot: snapshot, properties: properties)
    }
}

extension String {
    var withoutFinalSlashes: String { String(reversed().drop { $0 == "/" }.reversed()) }
}
