/// How a dashboard panel shows its rows.
public enum PanelKind: String, Codable, Hashable, Sendable {
    /// One number, under the key `""`.
    case number
    /// Any JSON value by key.
    case table
    /// The largest numbers by key.
    case top
    /// A number, or an object of numbers, by time in epoch milliseconds.
    case series
    /// Objects with `x`, `y`, and optionally `group` and `center`.
    case scatter
}

/// The description of a dashboard panel in the topic `JOB.dashboard`.
public struct PanelDefinition: Codable, Hashable, Sendable {
    /// How the rows are shown.
    public var kind: PanelKind
    /// The heading.
    public var title: String
    /// The panel's place on its dashboard, from 0.
    public var position: Int
    /// The maximum number of rows.
    public var limit: Int

    /// Creates a definition.
    public init(kind: PanelKind, title: String, position: Int, limit: Int) {
        self.kind = kind
        self.title = title
        self.position = position
        self.limit = limit
    }
}

/// One record of the compacted topic `JOB.dashboard`.
public enum DashboardRecord: Hashable, Sendable {
    /// Defines a panel, or removes it if `definition` is nil. Either discards its earlier rows.
    case panel(dashboard: String, panel: String, definition: PanelDefinition?)
    /// Sets a row to a JSON value, or deletes it if `value` is nil.
    case row(dashboard: String, panel: String, key: String, value: [UInt8]?)

    /// The suffix of every dashboard topic's name.
    public static let topicSuffix = ".dashboard"

    /// The topic that holds a job's dashboards. It has one partition.
    public static func topic(ofJob job: String) -> String { job + topicSuffix }

    /// Decodes a record. Returns nil if it is not a dashboard record. A row's value is not parsed.
    public init?(key: [UInt8]?, value: [UInt8]?) {
        guard let key, let path = Self.decode([String].self, from: key) else { return nil }
        switch path.count {
        case 2:
            let definition = value.flatMap { Self.decode(PanelDefinition.self, from: $0) }
            guard value == nil || definition != nil else { return nil }
            self = .panel(dashboard: path[0], panel: path[1], definition: definition)
        case 3: self = .row(dashboard: path[0], panel: path[1], key: path[2], value: value)
        default: return nil
        }
    }

    /// The record's key: a JSON array of the dashboard, the panel and, for a row, its key.
    public var key: [UInt8] {
        switch self {
        case .panel(let dashboard, let panel, _): Self.encode([dashboard, panel])
        case .row(let dashboard, let panel, let key, _): Self.encode([dashboard, panel, key])
        }
    }

    /// The record's value as JSON, or nil for a tombstone.
    public var value: [UInt8]? {
        switch self {
        case .panel(_, _, let definition): definition.map(Self.encode)
        case .row(_, _, _, let value): value
        }
    }

    private static func decode<Value: Decodable>(_: Value.Type, from bytes: [UInt8]) -> Value? {
        bytes.withUnsafeBufferPointer { try? JSONReader().read(Value.self, from: $0) }
    }

    /// Strings and integers always encode.
    private static func encode(_ value: some Encodable) -> [UInt8] {
        let writer = JSONWriter()
        try? writer.encode(value)
        return writer.withBytes { Array($0) }
    }
}
