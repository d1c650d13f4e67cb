internal import CMillracePostgres
internal import MillraceBase
internal import MillraceStreams

/// An error that the server has reported.
struct PostgresError: Error, CustomStringConvertible {
    /// The SQLSTATE.
    let state: String
    private let message: String

    /// Nil if the error comes from libpq itself.
    init?(_ result: OpaquePointer) {
        func field(_ code: Unicode.Scalar) -> String? {
            PQresultErrorField(result, Int32(code.value)).map { String(cString: $0) }
        }
        guard let state = field("C") else { return nil }
        var message = Self.oneLine(field("M") ?? "")
        // For a value that COPY cannot convert, only the context names the column.
        if state.hasPrefix("22"), let context = field("W"), context.hasPrefix("COPY "),
            let column = context.split(separator: ", column ", maxSplits: 1).dropFirst().first
        {
            message += " in column " + Self.oneLine(String(column.prefix { $0 != ":" }))
        }
        if let detail = field("D") { message += " (\(Self.oneLine(detail)))" }
        (self.state, self.message) = (state, message)
    }

    var description: String { "SQLSTATE \(state): \(message)" }

    /// Whether a row's values are the cause: invalid data (22), a constraint (23), a view's check
    /// option (44), a size limit (54) or a trigger's exception.
    var isCausedByRow: Bool {
        ["22", "23", "44", "54"].contains(state.prefix(2)) || state == "P0001"
    }

    /// Whether one upsert had two keys that are equal for the database, such as 1.0 and 1.00.
    var isRepeatedKey: Bool { state == "21000" }

    /// Whether `lock_timeout` has expired.
    var isLockTimeout: Bool { state == "55P03" }

    /// - Parameter action: what has failed.
    func connectorError(_ action: String) -> ConnectorError {
        // Connection, transaction state, rollback, resources, operator, system and internal errors.
        let temporary: [Substring] = ["08", "25", "40", "53", "57", "58", "XX"]
        let advice =
            switch state {
            case "42501": "; grant the privilege to the sink's user"
            case "53100": "; free disk space on the database server"
            case "55P03": "; another session holds a lock on the table or its rows"
            default: ""
            }
        return ConnectorError(
            "\(action): \(self)\(advice)",
            needsAction: !isLockTimeout && !temporary.contains(state.prefix(2)))
    }

    /// Shortens text, which can quote a row, to one line and escapes its control characters.
    static func oneLine(_ text: String) -> String {
        let words = text.utf8.prefix(600).split { $0 == 0x20 || (0x09...0x0D).contains($0) }
        return String(decoding: Array(words.joined(separator: [0x20])), as: UTF8.self)
            .escapedForDisplay() + (text.utf8.count > 600 ? "..." : "")
    }
}
