package import MillraceBase

extension Log {
    /// Logs the warnings about a process's settings. Those beyond the rate limit of a log code
    /// share the last line, so that none is dropped.
    package func warn(settings warnings: [String]) {
        let separate = LogSink.linesPerWindow - 1
        for warning in warnings.prefix(separate) { warn(warning, code: "config.warning") }
        guard warnings.count > separate else { return }
        warn(warnings.dropFirst(separate).joined(separator: "; "), code: "config.warning")
    }
}
