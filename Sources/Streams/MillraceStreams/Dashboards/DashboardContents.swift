/// The dashboards of one job, built from the committed records of `JOB.dashboard`.
public struct DashboardContents: Sendable {
    /// One row of a panel.
    public struct Row: Hashable, Sendable {
        /// The row's key.
        public let key: String
        /// The row's value as JSON.
        public let value: [UInt8]
        /// The value as JSON text.
        public var json: String { String(decoding: value, as: UTF8.self) }
    }

    /// A panel and its current rows.
    public struct Panel: Sendable {
        /// The panel's name.
        public let name: String
        /// Its kind, title, position and limit.
        public let definition: PanelDefinition
        /// By the key's UTF-8, because `String` equates different encodings of a character.
        fileprivate var values: [[UInt8]: [UInt8]] = [:]

        /// The rows by key; a series by time; a top list by descending value, then key.
        public var rows: [Row] {
            let ranked = values.map { (rank: rank(key: $0, value: $1), key: $0, value: $1) }
            return ranked.sorted {
                $0.rank == $1.rank ? $0.key.lexicographicallyPrecedes($1.key) : $0.rank < $1.rank
            }.map { Row(key: String(decoding: $0.key, as: UTF8.self), value: $0.value) }
        }

        /// The JSON text of a row's value, or nil if there is no such row.
        public subscript(key: String) -> String? {
            values[Array(key.utf8)].map { String(decoding: $0, as: UTF8.self) }
        }

        private func rank(key: [UInt8], value: [UInt8]) -> Double {
            guard definition.kind == .top || definition.kind == .series else { return 0 }
            let text = String(decoding: definition.kind == .top ? value : key, as: UTF8.self)
            guard let number = Double(text), !number.isNaN else { return .infinity }
            return definition.kind == .top ? -number : number
        }
    }

    private var dashboards: [String: [String: Panel]] = [:]

    /// Creates contents without dashboards.
    public init() {}

    /// The names of the dashboards, sorted.
    public var names: [String] { dashboards.keys.sorted() }

    /// A dashboard's panels in the order that the job declares them. Empty if it does not exist.
    public func panels(of dashboard: String) -> [Panel] {
        (dashboards[dashboard] ?? [:]).values.sorted {
            ($0.definition.position, $0.name) < ($1.definition.position, $1.name)
        }
    }

    /// Applies the next record, in offset order.
    /// - Returns: false if the record was ignored: it is a row of a panel that is not defined.
    @discardableResult
    public mutating func apply(_ record: DashboardRecord) -> Bool {
        switch record {
        case .panel(let dashboard, let panel, let definition):
            dashboards[dashboard, default: [:]][panel] = definition.map {
                Panel(name: panel, definition: $0)
            }
            if dashboards[dashboard]?.isEmpty == true { dashboards[dashboard] = nil }
        case .row(let dashboard, let panel, let key, let value):
            guard dashboards[dashboard]?[panel] != nil else { return false }
            dashboards[dashboard]?[panel]?.values[Array(key.utf8)] = value
        }
        return true
    }
}
