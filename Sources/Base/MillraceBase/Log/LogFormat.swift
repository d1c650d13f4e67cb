/// How a log line is written: for people on a terminal, as JSON lines for everything else.
package enum LogFormat: Sendable {
    case text
    case json

    /// A field's text longer than this is cut, so that a peer cannot fill the log.
    package static let fieldBytesMax = 1024

    /// Formats one entry, with its line feed.
    /// - Parameter node: the node's id, or nil where there is none yet.
    func line(for entry: LogEntry, at timestamp: Timestamp, node: Int32?) -> [UInt8] {
        var line: [UInt8] = []
        line.reserveCapacity(256)
        switch self {
        case .text: writeText(entry, timestamp, &line)
        case .json: writeJSON(entry, timestamp, node, &line)
        }
        line.append(UInt8(ascii: "\n"))
        return line
    }

    private func writeText(_ entry: LogEntry, _ timestamp: Timestamp, _ line: inout [UInt8]) {
        line += timestamp.rfc3339.utf8
        line += " \(entry.level.name) ".utf8
        line += entry.module.utf8
        line.append(UInt8(ascii: " "))
        Self.appendPlain(entry.message, to: &line)
        if let code = entry.code { line += " [\(code)]".utf8 }
        for (key, value) in entry.fields {
            line += " \(key)=".utf8
            switch value {
            case .text(let text):
                let bare =
                    !text.isEmpty && text.utf8.allSatisfy { $0 > 0x20 && $0 != 0x22 && $0 != 0x7F }
                if bare {
                    Self.appendPlain(text, to: &line)
                } else {
                    Self.appendQuoted(text, to: &line)
                }
            case .integer(let integer): line += "\(integer)".utf8
            case .number(let number): line += "\(number)".utf8
            case .flag(let flag): line += "\(flag)".utf8
            }
        }
    }

    private func writeJSON(
        _ entry: LogEntry, _ timestamp: Timestamp, _ node: Int32?, _ line: inout [UInt8]
    ) {
        line +=
            "{\"ts\":\"\(timestamp.rfc3339)\",\"level\":\"\(entry.level.name)\",\"module\":".utf8
        Self.appendQuoted(entry.module, to: &line)
        if let node { line += ",\"node\":\(node)".utf8 }
        if let code = entry.code {
            line += ",\"code\":".utf8
            Self.appendQuoted(code, to: &line)
        }
        line += ",\"msg\":".utf8
        Self.appendQuoted(entry.message, to: &line)
        for (key, value) in entry.fields {
            line.append(UInt8(ascii: ","))
            Self.appendQuoted(key, to: &line)
            line.append(UInt8(ascii: ":"))
            switch value {
            case .text(let text): Self.appendQuoted(text, to: &line)
            case .integer(let integer): line += "\(integer)".utf8
            case .number(let number): line += (number.isFinite ? "\(number)" : "null").utf8
            case .flag(let flag): line += "\(flag)".utf8
            }
        }
        line.append(UInt8(ascii: "}"))
    }

    /// Text as it is, but for control characters, which could forge a second line.
    private static func appendPlain(_ text: String, to line: inout [UInt8]) {
        let end = line.count + fieldBytesMax
        for scalar in text.unicodeScalars {
            guard line.count < end else { break }
            line += String(scalar.isUnsafeForDisplay ? "?" : scalar).utf8
        }
    }

    /// A JSON string. A text that is cut is cut between characters.
    private static func appendQuoted(_ text: String, to line: inout [UInt8]) {
        line += String(text.unicodeScalars.prefix(fieldBytesMax)).jsonLiteral.utf8
    }
}

extension Timestamp {
    /// RFC 3339 in UTC with milliseconds: `2026-01-31T23:59:59.123Z`.
    package var rfc3339: String {
        let (date, inDay) = CivilDate.split(milliseconds: rawValue)
        let clock = CivilDate.clockText(seconds: inDay / 1000)
        return "\(date.text)T\(clock).\((inDay % 1000).padded(3))Z"
    }
}
