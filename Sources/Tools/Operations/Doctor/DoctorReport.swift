internal import MillraceBase

/// A check of `millrace doctor`. The raw value is its name in text and JSON output.
package enum DoctorCheck: String, Sendable {
    case dns, connection, tls, login, cluster, advertised, topic, produce, consume, clock
    case coordinator, cleanup, quota, remote, workers
}

/// A failed check with its fix.
package struct DoctorFailure: Error, Sendable {
    package var check: DoctorCheck
    package var problem: String
    package var fix: String
    /// Selects the exit code.
    package var kind: OperationError.Kind

    init(
        _ check: DoctorCheck, _ problem: String, fix: String, _ kind: OperationError.Kind = .failed
    ) {
        self.check = check
        self.problem = problem
        self.fix = fix
        self.kind = kind
    }
}

/// One line of a report.
package struct DoctorFinding: Sendable {
    /// The outcome of a check. Only `failed` changes the exit code.
    package enum Status: String, Sendable { case ok, warning, skipped, failed }

    package let check: DoctorCheck
    package let status: Status
    package let message: String
    package let fix: String?

    /// The texts can quote a server, so control characters are escaped.
    init(_ check: DoctorCheck, _ status: Status, _ message: String, fix: String? = nil) {
        self.check = check
        self.status = status
        self.message = Secrets.redacted(message).escapedForDisplay()
        self.fix = fix.map { Secrets.redacted($0).escapedForDisplay() }
    }

    var json: JSONValue {
        .object([
            ("check", .text(check.rawValue)), ("status", .text(status.rawValue)),
            ("message", .text(message)), ("fix", JSONValue(fix)),
        ])
    }
}

/// The result of `millrace doctor`.
package struct DoctorReport: Sendable {
    package internal(set) var findings: [DoctorFinding] = []
    /// The class of the first failure; nil if no check failed.
    package internal(set) var failureKind: OperationError.Kind?
    package internal(set) var isInterrupted = false
    package internal(set) var clusterID: String?
    /// Empty unless all checks passed.
    package internal(set) var snippets: [ClientSnippet] = []

    package var json: JSONValue {
        .object([
            ("ok", JSONValue(failureKind == nil && !isInterrupted)),
            ("interrupted", JSONValue(isInterrupted)), ("cluster_id", JSONValue(clusterID)),
            ("checks", .list(findings.map(\.json))),
            ("failure", findings.first { $0.status == .failed }?.json ?? .null),
            (
                "settings",
                snippets.isEmpty ? .null : .object(snippets.map { ($0.key, .text($0.code)) })
            ),
        ])
    }
}
