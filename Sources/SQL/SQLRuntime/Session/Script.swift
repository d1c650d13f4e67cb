internal import Glibc
package import SQLLanguage

/// The text of a script and where it came from.
package struct Script {
    /// What error messages start with.
    package var name: String
    package var text: String
    /// Python modules are relative to it.
    package var directory = "."

    package init(name: String, text: String) { (self.name, self.text) = (name, text) }

    package init(path: String) throws(ShellError) {
        let file = open(path, O_RDONLY | O_CLOEXEC)
        guard file >= 0 else { throw .system("cannot open \(path)") }
        defer { close(file) }
        try self.init(name: path, file: file)
        // A pipe, as in `-f <(…)`, has no directory of its own.
        guard let slash = path.lastIndex(of: "/"), !path.hasPrefix("/dev/") else { return }
        directory = slash == path.startIndex ? "/" : String(path[..<slash])
    }

    /// Reads an open file to its end.
    package init(name: String, file: Int32) throws(ShellError) {
        // UTF-16 takes up to twice the bytes of UTF-8.
        let limit = 2 * SQLLimits.scriptBytes + 2
        var (bytes, block) = ([UInt8](), [UInt8](repeating: 0, count: 64 << 10))
        while true {
            let count = read(file, &block, block.count)
            try Interrupt.check()
            guard count >= 0 || errno == EINTR else { throw .system("cannot read \(name)") }
            if count == 0 { break }
            bytes += block.prefix(max(count, 0))
            guard bytes.count <= limit else {
                throw ShellError(
                    "\(name) is larger than the limit of 1 MiB; move the data to a file or a topic")
            }
        }
        guard let text = Self.decode(bytes) else {
            throw ShellError("\(name) is not valid UTF-8 or UTF-16 text; save it as UTF-8")
        }
        self.init(name: name, text: text)
    }

    /// Decodes UTF-8 or UTF-16, with or without a byte order mark. Line ends become LF, so that a
    /// string literal with several lines does not depend on the editor.
    private static func decode(_ bytes: [UInt8]) -> String? {
        let start = Array(bytes.prefix(2))
        let isBigEndian = start == [0xFE, 0xFF] || start.first == 0
        let text: String?
        if isBigEndian || start == [0xFF, 0xFE] || start.last == 0 {
            guard bytes.count.isMultiple(of: 2) else { return nil }
            let units = stride(from: 0, to: bytes.count, by: 2).map {
                let unit = UInt16(bytes[$0]) | UInt16(bytes[$0 + 1]) << 8
                return isBigEndian ? unit.byteSwapped : unit
            }
            text = String(validating: units, as: UTF16.self)
        } else {
            text = String(validating: bytes, as: UTF8.self)
        }
        guard let scalars = text?.unicodeScalars.drop(while: { $0 == "\u{FEFF}" }) else {
            return nil
        }
        return String(String(scalars).map { $0 == "\r\n" ? "\n" : $0 })
    }

    /// Refuses statements after a query, which may never end.
    package static func checkOrder(of statements: [StatementSyntax]) throws(ScriptError) {
        for (statement, next) in zip(statements, statements.dropFirst()) {
            switch statement.kind {
            case .createTable(let table, _) where table.query == nil: continue
            case .query, .insert, .createTable:
                throw ScriptError(
                    "a script ends with its one SELECT or INSERT; move declarations before it, and "
                        + "put several INSERTs in EXECUTE STATEMENT SET BEGIN … END",
                    at: next.position)
            default: continue
            }
        }
    }

    /// `FILE:LINE:COLUMN: message`.
    package func describe(_ error: ScriptError) -> String {
        name + (error.position == nil ? ": " : ":") + error.description
    }

    package func failure(_ error: ScriptError) -> ShellError {
        guard !Interrupt.isSet else { return .interrupted }
        var failure = ShellError(describe(error))
        failure.isLocated = true
        return failure
    }
}
