internal import CMillraceEdit
internal import Glibc
internal import MillraceBase
internal import QueryHost

/// Line editing and history with libedit.
final class LineEditor {
    private static let historyEntries: Int32 = 1000

    private let editor: OpaquePointer
    private let history: OpaquePointer
    private let historyPath = LineEditor.prepareHistoryFile()

    init() throws(HostError) {
        // Without a UTF-8 locale, libedit drops all input that is not ASCII.
        setlocale(LC_CTYPE, "")
        if __ctype_get_mb_cur_max() == 1 { setlocale(LC_CTYPE, "C.UTF-8") }
        guard let history = history_init(),
            let editor = millrace_edit_open(history, Self.historyEntries)
        else { throw HostError("cannot start the line editor; pass the script with -f") }
        self.editor = editor
        self.history = history
        if let historyPath { millrace_edit_history(history, H_LOAD, historyPath) }
    }

    deinit {
        el_end(editor)
        history_end(history)
    }

    /// Creates the history file so that only its owner can read it.
    /// - Returns: nil if that is not possible.
    private static func prepareHistoryFile() -> String? {
        let home = environmentVariable("HOME").map { "\($0)/.local/state" }
        guard let base = environmentVariable("XDG_STATE_HOME") ?? home else { return nil }
        let path = "\(base)/millrace/sql_history"
        SystemFiles.createDirectories("\(base)/millrace")
        let file = open(path, O_WRONLY | O_CREAT | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK, 0o600)
        guard file >= 0 else { return nil }
        defer { close(file) }
        var status = stat()
        guard fstat(file, &status) == 0, status.st_mode & S_IFMT == S_IFREG else { return nil }
        return fchmod(file, 0o600) == 0 ? path : nil
    }

    /// The next line with its line end; nil after Ctrl-C or at the end of the input.
    func read(prompt: String) -> String? {
        prompt.withCString { millrace_edit_read(editor, $0) }.map { String(cString: $0) }
    }

    /// Adds a statement to the history and its file.
    func remember(_ statement: String) {
        let entry = String(statement.reversed().drop(while: \.isWhitespace).reversed())
        millrace_edit_history(history, H_ENTER, entry)
        if let historyPath { millrace_edit_history(history, H_SAVE, historyPath) }
    }
}
