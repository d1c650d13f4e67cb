internal import Glibc
internal import Synchronization

/// Where the lines of a process go, with the level of each module. One a process, shared by all
/// its threads; a line is written with one `write`, so that lines of two threads never mix.
///
/// Bounded: a line that the reader of a pipe does not take at once is dropped, so it never
/// stops a loop; `codesMax` codes are limited each by itself, those beyond share one allowance.
/// What is said about one subject, such as a peer that comes again and again, is said once a
/// minute.
package final class LogSink: Sendable {
    /// The module whose level holds for every module that has none of its own.
    package static let root = "root"
    /// Lines of one code in one window; more are counted and told with the next line.
    package static let linesPerWindow = 10
    package static let windowSeconds: Int64 = 10
    /// The same for `audit.` codes, counted per level so that successes cannot hide failures.
    /// `audit.change` has no limit.
    package static let auditLinesPerWindow = 1_000
    static let codesMax = 256
    /// A line of one code about one subject is written once in so many seconds.
    static let subjectSeconds: Int64 = 60
    static let subjectsMax = 1024
    static let modulesMax = 64

    /// What a module's loggers look at before they build a line.
    final class ModuleLevel: Sendable {
        let value: Atomic<UInt8>
        init(_ level: LogLevel) { value = Atomic(level.rawValue) }
    }

    private struct Allowance {
        var windowStart: Int64
        var used = 0
        var suppressed: Int64 = 0

        /// Whether one more of `max` lines may be written in this window: how many were suppressed
        /// before it, or nil.
        mutating func take(max: Int, window: Int64, at second: Int64) -> Int64? {
            // The wall clock may have been set back.
            if second - windowStart >= window || second < windowStart {
                (windowStart, used) = (second, 0)
            }
            guard used < max else {
                suppressed &+= 1
                return nil
            }
            used += 1
            defer { suppressed = 0 }
            return suppressed
        }
    }

    private struct State {
        var rootLevel: LogLevel
        var modules: [String: ModuleLevel] = [:]
        var explicit: [String: LogLevel] = [:]
        var allowances: [String: Allowance] = [:]
        /// By code and subject.
        var subjects: [String: Allowance] = [:]

        /// Whether a line of this code may be written: how many were suppressed before it, or nil.
        mutating func allow(_ code: String, _ subject: String?, at second: Int64) -> Int64? {
            var suppressed: Int64 = 0
            if let subject {
                guard let before = allow("\(code) \(subject)", at: second) else { return nil }
                suppressed = before
            }
            let known = allowances[code] != nil || allowances.count < LogSink.codesMax
            let isAudit = code.hasPrefix("audit.")
            let limit = isAudit ? LogSink.auditLinesPerWindow : LogSink.linesPerWindow
            let others = allowances[known ? code : "", default: Allowance(windowStart: second)]
                .take(max: limit, window: LogSink.windowSeconds, at: second)
            return others.map { $0 &+ suppressed }
        }

        private mutating func allow(_ subject: String, at second: Int64) -> Int64? {
            let window = LogSink.subjectSeconds
            if subjects[subject] == nil, subjects.count >= LogSink.subjectsMax {
                subjects = subjects.filter {
                    second >= $1.windowStart && second - $1.windowStart < window
                }
            }
            // With too many at once, those beyond are one.
            let known = subjects[subject] != nil || subjects.count < LogSink.subjectsMax
            return subjects[known ? subject : "", default: Allowance(windowStart: second)]
                .take(max: 1, window: window, at: second)
        }
    }

    private let format: LogFormat
    private let descriptor: Int32
    private let capture: (@Sendable ([UInt8]) -> Void)?
    private let node = Atomic<Int32>(-1)
    private let state: Mutex<State>

    /// A sink that writes to `descriptor` (standard error).
    /// - Parameter format: nil chooses text where the descriptor is a terminal, else JSON lines.
    package init(
        level: LogLevel = .info, format: LogFormat? = nil, descriptor: Int32 = STDERR_FILENO
    ) {
        self.format = format ?? (isatty(descriptor) == 1 ? .text : .json)
        self.descriptor = descriptor
        capture = nil
        state = Mutex(State(rootLevel: level))
    }

    /// A sink for tests: it hands each line to a function.
    package init(
        level: LogLevel = .trace, format: LogFormat = .json,
        capture: @escaping @Sendable ([UInt8]) -> Void
    ) {
        self.format = format
        descriptor = -1
        self.capture = capture
        state = Mutex(State(rootLevel: level))
    }

    /// The logger of a module. Keep it: asking takes the lock.
    package func logger(_ module: String) -> Log {
        Log(sink: self, module: module, level: moduleLevel(module))
    }

    /// From now on lines bear this node id.
    package func setNode(_ id: NodeID) { node.store(id.rawValue, ordering: .relaxed) }

    private func moduleLevel(_ module: String) -> ModuleLevel {
        state.withLock { state in
            if let known = state.modules[module] { return known }
            let level = ModuleLevel(state.rootLevel)
            if state.modules.count < Self.modulesMax { state.modules[module] = level }
            return level
        }
    }

    /// Every logger with its level, sorted by name, the root among them.
    package func levels() -> [(module: String, level: LogLevel)] {
        state.withLock { state in
            let modules = state.modules.keys.map { ($0, state.explicit[$0] ?? state.rootLevel) }
            return (modules + [(Self.root, state.rootLevel)])
                .sorted { $0.0 < $1.0 }.map { (module: $0.0, level: $0.1) }
        }
    }

    /// Sets the level of a module, or of the root; nil lets a module follow the root again.
    /// - Returns: false if there is no such module, or the root's level would be removed.
    package func setLevel(_ level: LogLevel?, for module: String) -> Bool {
        state.withLock { state in
            if module == Self.root {
                guard let level else { return false }
                state.rootLevel = level
                for (name, entry) in state.modules where state.explicit[name] == nil {
                    entry.value.store(level.rawValue, ordering: .relaxed)
                }
                return true
            }
            guard let entry = state.modules[module] else { return false }
            state.explicit[module] = level
            entry.value.store((level ?? state.rootLevel).rawValue, ordering: .relaxed)
            return true
        }
    }

    func write(_ entry: LogEntry, about subject: String? = nil) {
        let now = SystemClock.timestamp()
        var entry = entry
        if var code = entry.code, code != "audit.change" {
            if code.hasPrefix("audit.") { code += " \(entry.level.rawValue)" }
            let allowed = state.withLock { $0.allow(code, subject, at: now.rawValue / 1000) }
            guard let suppressed = allowed else { return }
            if suppressed > 0 {
                entry.fields.append((key: "suppressed", value: .integer(suppressed)))
            }
        }
        let id = node.load(ordering: .relaxed)
        let line = format.line(for: entry, at: now, node: id < 0 ? nil : id)
        if let capture { return capture(line) }
        var written = 0
        while written < line.count {
            let count = line[written...].withUnsafeBytes {
                Glibc.write(descriptor, $0.baseAddress, $0.count)
            }
            if count < 0, errno == EINTR { continue }
            if count <= 0 { return }
            written += count
        }
    }
}

/// The logger of one module: what code holds and calls. Below the module's level a call costs one
/// relaxed load; neither message nor fields are built.
package struct Log: Sendable {
    package let module: String
    /// Where the lines go, with the levels of all modules.
    package let sink: LogSink
    private let level: LogSink.ModuleLevel

    init(sink: LogSink, module: String, level: LogSink.ModuleLevel) {
        (self.sink, self.module, self.level) = (sink, module, level)
    }

    /// A logger that writes nothing, for tests and tools.
    package static let disabled = LogSink(level: .fatal, capture: { _ in }).logger("none")

    /// Whether lines of this level are written.
    package func isEnabled(_ level: LogLevel) -> Bool {
        level.rawValue >= self.level.value.load(ordering: .relaxed)
    }

    /// Writes a line, unless the module's level is above `level`.
    /// - Parameters:
    ///   - code: the stable code of a line that an operator must act on; at most
    ///     `LogSink.linesPerWindow` lines of a code are written in a window.
    ///   - subject: whom or what it is about, where the same may happen many times a second: the
    ///     line is written once a minute for each.
    package func log(
        _ level: LogLevel, _ message: @autoclosure () -> String, code: String? = nil,
        about subject: @autoclosure () -> String? = nil,
        _ fields: @autoclosure () -> KeyValuePairs<String, LogValue> = [:]
    ) {
        guard isEnabled(level) else { return }
        sink.write(
            LogEntry(
                level: level, module: module, code: code, message: message(),
                fields: fields().map { (key: $0.key, value: $0.value) }), about: subject())
    }

    package func debug(
        _ message: @autoclosure () -> String, code: String? = nil,
        _ fields: @autoclosure () -> KeyValuePairs<String, LogValue> = [:]
    ) { log(.debug, message(), code: code, fields()) }

    package func info(
        _ message: @autoclosure () -> String, code: String? = nil,
        _ fields: @autoclosure () -> KeyValuePairs<String, LogValue> = [:]
    ) { log(.info, message(), code: code, fields()) }

    package func warn(
        _ message: @autoclosure () -> String, code: String? = nil,
        about subject: @autoclosure () -> String? = nil,
        _ fields: @autoclosure () -> KeyValuePairs<String, LogValue> = [:]
    ) { log(.warn, message(), code: code, about: subject(), fields()) }

    package func error(
        _ message: @autoclosure () -> String, code: String? = nil,
        about subject: @autoclosure () -> String? = nil,
        _ fields: @autoclosure () -> KeyValuePairs<String, LogValue> = [:]
    ) { log(.error, message(), code: code, about: subject(), fields()) }
}
