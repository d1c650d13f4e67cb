internal import Glibc
internal import MillraceBase
internal import Settings
internal import Synchronization

/// Standard output and error of the process.
package enum Terminal {
    package static var outputIsTerminal: Bool { isatty(STDOUT_FILENO) == 1 }
    package static var errorIsTerminal: Bool { isatty(STDERR_FILENO) == 1 }
    package static var inputIsTerminal: Bool { isatty(STDIN_FILENO) == 1 }

    /// Whether standard error takes colours: a terminal, and `NO_COLOR` is not set (no-color.org).
    package static var hasColor: Bool {
        errorIsTerminal && (getenv("NO_COLOR").map { $0.pointee == 0 } ?? true)
    }

    /// Results that `held` keeps back; nil outside of it.
    private static let heldBack = Mutex<[UInt8]?>(nil)

    /// Writes results with their control characters escaped, except line feeds and tabs. The
    /// escapes are valid in JSON strings, so a JSON document keeps its values.
    package static func write(_ text: String) { write(displayed(text)) }

    /// Writes results unchanged, such as records or shell code.
    package static func write(_ bytes: [UInt8]) {
        let isHeld = heldBack.withLock { held in
            held?.append(contentsOf: bytes)
            return held != nil
        }
        if !isHeld { write(bytes, to: STDOUT_FILENO) }
    }

    private static let cleanUp = Mutex<(@Sendable () -> Void)?>(nil)

    /// Sets what runs before the process exits because it cannot write its output.
    package static func onOutputFailure(_ body: @escaping @Sendable () -> Void) {
        cleanUp.withLock { $0 = body }
    }

    private static func exitAfterFailure(_ status: Int32) -> Never {
        cleanUp.withLock { $0.take() }?()
        _exit(status)
    }

    /// What `body` writes as results, instead of its being written.
    package static func held(_ body: () -> Void) -> String {
        heldBack.withLock { $0 = [] }
        body()
        return heldBack.withLock { held in
            defer { held = nil }
            return String(decoding: held ?? [], as: UTF8.self)
        }
    }

    /// Lines and columns of the terminal that standard output is.
    package static var size: (lines: Int, columns: Int) {
        var size = winsize()
        let isKnown =
            ioctl(STDOUT_FILENO, UInt(TIOCGWINSZ), &size) == 0 && size.ws_row > 0
            && size.ws_col > 0
        return isKnown ? (Int(size.ws_row), Int(size.ws_col)) : (24, 80)
    }

    /// Prose, for people.
    package static func note(_ text: String) { write(displayed(text + "\n"), to: STDERR_FILENO) }

    /// A line over the last one, on a terminal.
    package static func progress(_ text: String) {
        write(Array("\r\u{1B}[K\(text.escapedForDisplay())".utf8), to: STDERR_FILENO)
    }

    package static func error(_ text: String) {
        let name = hasColor ? "\u{1B}[31mmillrace:\u{1B}[0m" : "millrace:"
        // Only the items of a list of problems get lines of their own.
        let separator = ConfigError.itemSeparator
        let lines = text.split(separator: separator).map { oneLine(String($0)) }
        write(Array("\(name) \(lines.joined(separator: separator))\n".utf8), to: STDERR_FILENO)
    }

    package static func warning(_ text: String) {
        note("millrace: warning: \(oneLine(text))")
    }

    /// Asks before something is destroyed. Without a terminal the answer is no.
    package static func confirm(_ question: String) -> Bool {
        guard inputIsTerminal, errorIsTerminal else { return false }
        write(displayed("\(question) [y/N] "), to: STDERR_FILENO)
        return ["y", "yes"].contains((readLine() ?? "").lowercased())
    }

    /// The text of an error or warning: one line without control characters.
    package static func oneLine(_ text: String) -> String {
        text.replacing("\n", with: " ").escapedForDisplay()
    }

    private static func displayed(_ text: String) -> [UInt8] {
        Array(text.escapedForDisplay(keepingLayout: true).utf8)
    }

    /// Writes whole; a reader that went away ends the process as it does other programs.
    private static func write(_ bytes: [UInt8], to descriptor: Int32) {
        guard !SystemFiles.write(bytes, to: descriptor) else { return }
        if errno == EPIPE { exitAfterFailure(descriptor == STDOUT_FILENO ? 141 : 1) }
        guard descriptor == STDOUT_FILENO else { return }
        error("cannot write to standard output: \(errorText(errno))")
        exitAfterFailure(1)
    }
}

/// `1 record`, `2 records`.
package func counted(_ count: Int, _ thing: String) -> String {
    "\(count) \(thing)\(count == 1 ? "" : "s")"
}
