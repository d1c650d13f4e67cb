internal import Glibc
internal import MillraceBase
internal import MillraceStreamCore
internal import Synchronization

/// The last lines that the processes of a job have written on one worker.
final class LogTail: Sendable {
    static let linesMax = 50
    static let lineBytesMax = 500
    /// The limit for lines that explain an exit or a refused upgrade.
    static let longLineBytesMax = 4000

    struct Lines: Equatable, Sendable {
        var last: [String] = []
        /// Of all that there ever were.
        var count = 0
        var isStored: Bool?
        /// As in `JobReport`.
        var outputWarning: String?
        var bottleneck: String?
    }

    private struct State {
        var lines = Lines()
        /// What each process has begun and not ended.
        var pending: [Int: [UInt8]] = [:]
        var causes: [Int: ExitCause] = [:]
        var isChanged = false
        var bottleneckProcess: Int?
        /// The process that has written `lines.outputWarning`.
        var warningProcess: Int?
        /// Nil if the lines are not stored.
        var buffer: LogBuffer?
        var mask = SecretMask()
    }

    private let state = Mutex(State())
    private let bytesPerLine: Int

    init(bytesPerLine: Int = LogTail.lineBytesMax) { self.bytesPerLine = bytesPerLine }

    /// Also collects all lines for `takeChunks`.
    convenience init(member: String) {
        self.init()
        state.withLock { $0.buffer = LogBuffer(member: member) }
    }

    private static var now: Int64 { SystemClock.milliseconds() }

    var hasChunks: Bool { state.withLock { $0.buffer?.isEmpty == false } }

    func takeChunks() -> [LogChunk] { state.withLock { $0.buffer?.take(at: Self.now) ?? [] } }

    /// Keeps a secret out of all later lines.
    func hide(_ secret: [UInt8]) { state.withLock { $0.mask.add(secret) } }

    /// Takes bytes as a process has written them.
    func add(_ bytes: [UInt8], of process: Int) {
        state.withLock { state in
            var rest = state.pending.removeValue(forKey: process) ?? []
            var start = 0
            while start < bytes.count {
                let end = Self.endOfLine(in: bytes, from: start)
                // What goes beyond the longest line is left out.
                rest += bytes[start..<min(end, start + Self.longLineBytesMax - rest.count)]
                guard end < bytes.count else { break }
                take(rest, of: process, &state)
                (rest, start) = ([], end + 1)
            }
            if !rest.isEmpty { state.pending[process] = rest }
        }
    }

    /// The index of the next LF, or the count. A Swift loop is slow in this unoptimized module.
    static func endOfLine(in bytes: [UInt8], from start: Int) -> Int {
        bytes.withUnsafeBytes { all in
            guard let base = all.baseAddress,
                let match = memchr(base + start, 0x0A, all.count - start)
            else { return all.count }
            return UnsafeRawPointer(match) - base
        }
    }

    /// Appends a line that describes the exit of a process, and returns the description.
    func end(of process: Int, _ exit: ProcessExit, in context: ExitCause.Context) -> String {
        state.withLock { state in
            if let rest = state.pending.removeValue(forKey: process) {
                take(rest, of: process, &state)
            }
            let cause = state.causes.removeValue(forKey: process) ?? ExitCause()
            let how = cause.describe(exit, in: context)
            let line = "-- process \(process): \(how)"
            Self.append(line, to: &state)
            state.buffer?.add(Array(line.utf8), at: Self.now)
            state.buffer?.endFlood(at: Self.now)
            return how
        }
    }

    /// Removes the warning of a process that has exited. Its successor may write elsewhere.
    func forgetEndedWarning() {
        state.withLock { state in
            if let process = state.bottleneckProcess, state.causes[process] == nil {
                state.bottleneckProcess = nil
                state.lines.bottleneck = nil
                state.isChanged = true
            }
            guard let process = state.warningProcess, state.causes[process] == nil else { return }
            state.warningProcess = nil
            state.lines.outputWarning = nil
            state.isChanged = true
        }
    }

    private static let bottleneckStart = "millrace: " + LaneStatus.bottleneckPrefix

    private func take(_ written: [UInt8], of process: Int, _ state: inout State) {
        let line = state.mask.apply(to: written)
        let text = String(decoding: line, as: UTF8.self)
        if text.hasPrefix(OutputRules.warningStart) {
            state.lines.outputWarning = String(text.trimmingPrefix("millrace: warning: "))
            state.warningProcess = process
        }
        if text.hasPrefix(Self.bottleneckStart) {
            state.lines.bottleneck = String(text.dropFirst(Self.bottleneckStart.count).prefix(200))
            state.bottleneckProcess = process
        }

        state.causes[process, default: ExitCause()].read(text)
        Self.append(String(decoding: line.prefix(bytesPerLine), as: UTF8.self), to: &state)

        let note = written.count >= Self.longLineBytesMax ? " [cut at \(written.count) bytes]" : nil
        state.buffer?.add(note.map { line + $0.utf8 } ?? line, at: Self.now)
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
