internal import Glibc
package import MillraceStreams

/// Reads the rows of a table by key, as text. It connects at the first call and after a failure.
package final class PostgresLookup {
    /// A column, and the PostgreSQL type that its values are converted to.
    package typealias TypedColumn = (name: String, type: String)

    private static let attempts = 4
    private static let rowsMax = 1_000_000
    /// The protocol allows 65,535 parameters.
    private static let parametersMax = 60_000

    private let url: String
    private let table: String
    private let password: Secret?
    private let timeZone: String
    private let keys: [TypedColumn]
    private let columns: [TypedColumn]
    private let context: ConnectorContext
    private var connection: PostgresConnection?
    /// The table's name as the server quotes it.
    private var resolvedTable = ""

    package init(
        _ url: String, table: String, password: Secret?, timeZone: String, keys: [TypedColumn],
        columns: [TypedColumn], context: ConnectorContext
    ) {
        (self.url, self.table, self.password, self.timeZone) = (url, table, password, timeZone)
        (self.keys, self.columns, self.context) = (keys, columns, context)
    }

    /// - Returns: each row, with the index of its key.
    package func rows(for values: [[String]]) throws -> [(key: Int, columns: [String?])] {
        // PostgreSQL's text cannot contain a zero byte, so such a key matches nothing.
        let wanted = values.indices.filter { !values[$0].contains { $0.utf8.contains(0) } }
        let step = Self.parametersMax / max(keys.count, 1)
        return try stride(from: 0, to: wanted.count, by: step).flatMap { start in
            let part = wanted[start...].prefix(step)
            let rows = try run(Array(part), part.flatMap { values[$0] })
            guard rows.count <= Self.rowsMax else {
                throw ConnectorError(
                    "a lookup in table \(table) found more than \(Self.rowsMax) rows for one "
                        + "batch; join on a more selective key")
            }
            return rows.map { (Int($0[0] ?? "") ?? -1, Array($0.dropFirst())) }
        }
    }

    private func statement(for indices: [Int]) -> String {
        func column(_ name: String) -> String {
            "t.\"" + name.unicodeScalars.map { $0 == "\"" ? "\"\"" : String($0) }.joined() + "\""
        }
        let rows = indices.enumerated().map { row, index in
            let values = keys.indices.map { ", $\(row * keys.count + $0 + 1)::\(keys[$0].type)" }
            return "(\(index)\(values.joined()))"
        }
        let conditions = keys.enumerated().map { index, key in
            "\(column(key.name))\(key.type == "text" ? "::text" : "") = k.column\(index + 2)"
        }
        let selected = columns.map { ", \(column($0.name))::\($0.type)::text" }.joined()
        return "SELECT k.column1\(selected) FROM (VALUES \(rows.joined(separator: ", "))) AS k "
            + "JOIN \(resolvedTable) AS t "
            + "ON \((["true"] + conditions).joined(separator: " AND ")) LIMIT \(Self.rowsMax + 1)"
    }

    private func run(_ indices: [Int], _ parameters: [String]) throws -> [[String?]] {
        var attempt = 1
        while true {
            do { return try connected().execute(statement(for: indices), parameters).rows } catch {
                connection = nil
                let cause =
                    (error as? PostgresError)?.connectorError("cannot read table \(table)")
                    ?? error as? ConnectorError ?? ConnectorError("\(error)")
                guard attempt < Self.attempts, !cause.needsAction else {
                    throw ConnectorError(context.redacted(cause.description))
                }
            }
            usleep(250_000 << attempt)
            attempt += 1
        }
    }

    private func connected() throws -> PostgresConnection {
        if let connection { return connection }
        let opened = try PostgresConnection(
            PostgresAddress(url), password: password, timeout: .seconds(10), context: context)
        // PostgreSQL reads a bare offset with the POSIX sign, which is the opposite of ISO's.
        let signs: [Character: String] = ["+": "-", "-": "+"]
        let zone = timeZone.first.flatMap { signs[$0] }.map { "UTC" + $0 + timeZone.dropFirst() }
        try opened.execute(
            "SELECT set_config('TimeZone', $1, false), set_config('DateStyle', 'ISO', false)",
            [zone ?? timeZone])
        let name = try PostgresTableName(table)
        let found = try opened.execute(
            "SELECT COALESCE(to_regclass($1), to_regclass($2))::text", [name.exact, name.folded])
        guard let resolved = found.rows.first?.first ?? nil else {
            throw ConnectorError(
                "table \(table) does not exist; check 'table-name'", needsAction: true)
        }
        (connection, resolvedTable) = (opened, resolved)
        return opened
    }
}
