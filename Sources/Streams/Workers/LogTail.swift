internal import Synchronization

/// The last lines that the processes of a job have written on one worker.
final class LogTail: Sendable {
    static let linesMax = 50
    static let lineBytesMax = 500
    /// The limit for lines that explain an exit or a refused upgrade.
    static let longLineBytesMax = 4000

    struct Lines: Sendable {
        var last: [String] = []
        /// Of all that there ever were.
        var count = 0
    }

    private struct State {
        var lines = Lines()
        /// What each process has begun and not ended.
        var pending: [Int: [UInt8]] = [:]
        var causes: [Int: ExitCause] = [:]
        var isChanged = false
    }

    private let state = Mutex(State())
    private let bytesPerLine: Int

    init(bytesPerLine: Int = LogTail.lineBytesMax) { self.bytesPerLine = bytesPerLine }

    /// Takes bytes as a process has written them.
    func add(_ bytes: [UInt8], of process: Int) {
        state.withLock { state in
            var rest = state.pending.removeValue(forKey: process) ?? []
            for byte in bytes {
                if byte != UInt8(ascii: "\n") {
                    // What goes beyond the longest line is left out.
                    if rest.count < Self.longLineBytesMax { rest.append(byte) }
                    continue
                }
                take(rest, of: process, &state)
                rest = []
            }
            if !rest.isEmpty { state.pending[process] = rest }
        }
    }

    /// Appends a line that describes the exit of a process, and returns the description.
    func end(of process: Int, _ exit: ProcessExit, memoryMax: Int) -> String {
        state.withLock { state in
            if let rest = state.pending.removeValue(forKey: process) {
                take(rest, of: process, &state)
            }
            let cause = state.causes.removeValue(forKey: process) ?? ExitCause()
            let how = cause.describe(exit, memoryMax: memoryMax)
            Self.append("-- process \(process): \(how)", to: &state)
            return how
        }
    }

    private func take(_ line: [UInt8], of process: Int, _ state: inout State) {
        state.causes[process, default: ExitCause()].read(String(decoding: line, as: UTF8.self))
        Self.append(String(decoding: line.prefix(bytesPerLine), as: UTF8.self), to: &state)
    }

    private static func append(_ line: String, to state: inout State) {
        if state.lines.last.count == linesMax { state.lines.last.removeFirst() }
        state.lines.last.append(line)
        state.lines.count += 1
        state.isChanged = true
    }

    /// The lines, if there are new ones since the last time.
    func takeChanged() -> Lines? {
        state.withLock { state in
            guard state.isChanged else { return nil }
            state.isChanged = false
            return state.lines
        }
    }
}
