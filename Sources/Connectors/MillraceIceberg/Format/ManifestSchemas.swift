internal import MillraceBase

/// The Avro schemas of format version 2. Readers match their fields by ID.
enum ManifestSchemas {
    static let list = record(
        "manifest_file",
        [
            field(500, "manifest_path", "string"), field(501, "manifest_length", "long"),
            field(502, "partition_spec_id", "int"), field(517, "content", "int"),
            field(515, "sequence_number", "long"), field(516, "min_sequence_number", "long"),
            field(503, "added_snapshot_id", "long"), field(504, "added_files_count", "int"),
            field(505, "existing_files_count", "int"), field(506, "deleted_files_count", "int"),
            field(512, "added_rows_count", "long"), field(513, "existing_rows_count", "long"),
            field(514, "deleted_rows_count", "long"),
            optional(507, "partitions", array(508, summary)),
        ])

    private static let summary = record(
        "r508",
        [
            field(509, "contains_null", "boolean"), optional(518, "contains_nan", "boolean"),
            optional(510, "lower_bound", "bytes"), optional(511, "upper_bound", "bytes"),
        ])

    /// The fields of a file other than its partition.
    static let fileFields = [
        field(134, "content", "int"), field(100, "file_path", "string"),
        field(101, "file_format", "string"),
        field(103, "record_count", "long"), field(104, "file_size_in_bytes", "long"),
        optional(108, "column_sizes", map(117, "long")),
        optional(109, "value_counts", map(119, "long")),
        optional(110, "null_value_counts", map(121, "long")),
        optional(137, "nan_value_counts", map(138, "long")),
        optional(125, "lower_bounds", map(126, "bytes")),
        optional(128, "upper_bounds", map(129, "bytes")),
        optional(131, "key_metadata", "bytes"), optional(132, "split_offsets", array(133, "long")),
        optional(135, "equality_ids", array(136, "int")), optional(140, "sort_order_id", "int"),
    ]

    static func entry(_ spec: PartitionSpec) -> JSONTree {
        var file = fileFields
        file.insert(
            field(
                102, "partition",
                record("r102", spec.fields.map { optional($0.id, $0.name, $0.avroType) })), at: 3)
        return record(
            "manifest_entry",
            [
                field(0, "status", "int"), optional(1, "snapshot_id", "long"),
                optional(3, "sequence_number", "long"),
                optional(4, "file_sequence_number", "long"),
                field(2, "data_file", record("r2", file)),
            ])
    }

    /// Leaves out the members that other writers add.
    static func restrict(_ record: JSONTree, to fields: [JSONTree]) -> JSONTree {
        let names = Set(fields.map { $0["name"]?.text })
        return .object((record.members ?? []).filter { names.contains($0.name.value) })
    }

    private static func record(_ name: String, _ fields: [JSONTree]) -> JSONTree {
        object(["type": "record", "name": name, "fields": fields])
    }

    private static func field(_ id: Int, _ name: String, _ type: any DocumentValue) -> JSONTree {
        object(["name": name, "type": type, "field-id": id])
    }

    private static func optional(_ id: Int, _ name: String, _ type: any DocumentValue) -> JSONTree {
        field(id, name, ["null".tree, type.tree]).setting(["default": JSONTree.null])
    }

    private static func array(_ id: Int, _ items: any DocumentValue) -> JSONTree {
        object(["type": "array", "items": items, "element-id": id])
    }

    private static func map(_ id: Int, _ values: String) -> JSONTree {
        let pair = record(
            "k\(id)_v\(id + 1)", [field(id, "key", "int"), field(id + 1, "value", values)])
        return object(["type": "array", "logicalType": "map", "items": pair])
    }
}
