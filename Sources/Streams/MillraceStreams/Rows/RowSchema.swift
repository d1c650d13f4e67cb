/// The columns of a type, for connectors that read or write tables.
public struct RowSchema: Hashable, Sendable {
    /// What a column holds.
    public enum ColumnType: Hashable, Sendable {
        case bool, int32, int64, uint64, float, double, string
        /// A `Timestamp` or `Date`, as Unix milliseconds.
        case timestamp
        /// A `Decimal` or a 128-bit integer, as a JSON number.
        case decimal
        /// A nested structure, array or dictionary.
        case json
    }

    /// A logical type that Parquet files declare for a column.
    package enum Annotation: Hashable, Sendable {
        /// An `.int32` with days since 1970.
        case date
        /// An `.int64` with microseconds since 1970.
        case microseconds(isUTC: Bool)
        /// The unscaled value, as an `.int64` or as a `.string` of big-endian bytes.
        case decimal(precision: Int, scale: Int)
        /// A `.string` whose bytes need not be UTF-8.
        case binary
    }

    /// One column.
    public struct Column: Hashable, Sendable {
        /// The coding key of the field.
        public var name: String
        /// What it holds.
        public var type: ColumnType
        /// Whether it can be null.
        public var isOptional: Bool
        /// Whether its strings are bytes in base64, as for `Data`.
        public var isBase64 = false
        /// Whether its JSON values are arrays.
        package var isArray = false
        /// What its integers or strings stand for.
        package var annotation: Annotation?
        /// The database type that error messages suggest, if `type` is not specific enough.
        package var databaseType: String?

        /// Creates a column.
        public init(_ name: String, _ type: ColumnType, isOptional: Bool = false) {
            (self.name, self.type, self.isOptional) = (name, type, isOptional)
        }
    }

    /// The columns, in the order of the type's fields.
    public var columns: [Column]

    /// Creates a schema from its columns.
    public init(columns: [Column]) { self.columns = columns }

    /// The position of a column.
    public func index(of name: String) -> Int? { columns.firstIndex { $0.name == name } }
}
