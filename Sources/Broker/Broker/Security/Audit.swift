package import MillraceAuth
package import MillraceBase
package import MillraceProtocol

/// Writes the audit trail: logins, denials and changes. No line contains a secret.
///
/// `LogSink` limits the rate of logins and denials, and reports dropped lines as `suppressed`.
package struct Audit: Sendable {
    /// Longer names are truncated, because clients choose them.
    private static let textMax = 512
    private let log: Log

    package init(_ log: Log) { self.log = log.sink.logger("audit") }

    /// - Parameters:
    ///   - principal: the authenticated principal, or the name that a failed login claimed.
    ///   - mechanism: a SASL mechanism, or `SSL` for a client certificate.
    ///   - failure: the cause, for the operator only; nil if the login succeeded.
    package func login(
        _ principal: String, host: String, listener: String, mechanism: String, failure: String?
    ) {
        log.log(
            failure == nil ? .info : .warn, failure.map { "login failed: \($0)" } ?? "login",
            code: "audit.login",
            [
                "principal": Self.text(principal), "address": .text(host),
                "listener": .text(listener), "mechanism": Self.text(mechanism),
                "result": .text(failure == nil ? "success" : "failure"),
            ])
    }

    /// Records a denied request. Do not call it for names that are only filtered from a listing.
    package func denied(
        _ caller: Caller, api: ApiKey, _ operation: AclOperation, on resource: Resource
    ) {
        log.warn(
            "access denied", code: "audit.denied",
            [
                "principal": Self.text(caller.principal.description), "address": .text(caller.host),
                "api": .text(api.name), "operation": .text(operation.name),
                "resource": Self.text(resource.description), "result": .text("denied"),
            ])
    }

    /// Records an administrative change.
    /// - Parameter resource: what was changed, such as `Topic:orders`.
    package func change(_ caller: Caller, api: ApiKey, resource: String, result: ErrorCode) {
        log.info(
            "change", code: "audit.change",
            [
                "principal": Self.text(caller.principal.description), "address": .text(caller.host),
                "api": .text(api.name), "resource": Self.text(resource),
                "result": .text(result == .none ? "success" : "\(result)"),
            ])
    }

    /// Records that a caller writes a job's definition.
    func change(_ caller: Caller, job: String, action: String) {
        log.info(
            "change", code: "audit.change",
            [
                "principal": Self.text(caller.principal.description), "address": .text(caller.host),
                "api": .text(ApiKey.produce.name), "resource": .text("Job:\(job)"),
                "action": .text(action), "result": .text("accepted"),
            ])
    }

    /// Warns about an ACL or quota that was accepted, as in Kafka, although it is a mistake.
    func ineffective(_ caller: Caller, resource: String, _ mistake: RuleMistake) {
        log.warn(
            "the rule \(mistake.isCertain ? "has" : "may have") no effect",
            code: "audit.ineffective",
            [
                "principal": Self.text(caller.principal.description), "address": .text(caller.host),
                "resource": Self.text(resource), "cause": Self.text(mistake.text),
            ])
    }

    private static func text(_ value: String) -> LogValue {
        .text(String(decoding: value.utf8.prefix(textMax), as: UTF8.self))
    }
}
