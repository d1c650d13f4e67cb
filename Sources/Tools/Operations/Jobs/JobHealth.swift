internal import MillraceBase
package import MillraceStreamCore

/// Whether a job needs attention. Every page of the console takes a job's color from here.
package struct JobHealth: Sendable {
    /// `inactive` is a job that was stopped on purpose, or has finished.
    package enum Level: String, Sendable { case good, warning, bad, inactive }

    package let level: Level
    /// The warnings, stale reports and recently dropped records of a job that should run.
    package private(set) var concerns: [String] = []
    /// The concern about late, bad and lost records.
    package private(set) var missingRecords: String?

    /// - Parameter nowMs: nil for this host's clock.
    package init(
        _ state: JobDescription.State, lanes: [LaneStatus], lanesError: String? = nil,
        recentCrash: String? = nil, workerWarnings: [String] = [], nowMs: Int64? = nil
    ) {
        guard ![.finished, .halted, .cancelled].contains(state) else {
            level = .inactive
            return
        }
        let now = nowMs ?? SystemClock.milliseconds()
        concerns = workerWarnings + LaneStatus.warnings(of: lanes)
        let recent = lanes.filter { $0.droppedAt?.rawValue ?? now > now - LaneHealth.dropMemoryMs }
        let counts: [(String, (LaneStatus) -> Int)] = [
            ("late", \.lateRecords), ("bad", \.badRecords), ("lost", \.lostRecords),
        ]
        let dropped = counts.filter { recent.sum(of: $0.1) > 0 }.map {
            "\(lanes.sum(of: $1)) \($0)"
        }
        if !dropped.isEmpty {
            let text = "records are missing from the results: " + dropped.joined(separator: ", ")
            missingRecords = text
            concerns.append(text)
        }
        switch state {
        case .running:
            let silence =
                lanes.isEmpty ? lanesError ?? "the job has not reported its progress yet" : nil
            concerns += [silence, StaleReports(lanes, nowMs: now).warning].compactMap(\.self)
            if let recentCrash {
                concerns.insert("restarted after a failure: \(recentCrash)", at: 0)
            }
            level = concerns.isEmpty ? .good : .warning
        case .waiting, .starting, .halting: level = .warning
        default: level = .bad
        }
    }

    var members: [(String, JSONValue)] {
        [("health", .text(level.rawValue)), ("concerns", .list(concerns.map { .text($0) }))]
    }
}

extension JobHealth.Level {
    init(_ lane: LaneHealth) {
        switch lane {
        case .good: self = .good
        case .warning: self = .warning
        case .bad: self = .bad
        }
    }
}
