package import MillraceBase
package import MillraceHTTP

/// The pages of a node's HTTP port: health for supervisors, metrics for Prometheus. They change
/// nothing, and name nothing without the token.
package struct NodePages: Sendable {
    private let health: NodeHealth
    private let registry: MetricsRegistry
    private let token: MetricsToken
    private let sampled: @Sendable () -> String

    /// - Parameter sampled: returns the metrics that are not in the registry.
    package init(
        health: NodeHealth, registry: MetricsRegistry, tokenFile: String = "",
        sampled: @escaping @Sendable () -> String = { "" }
    ) {
        (self.health, self.registry, self.sampled) = (health, registry, sampled)
        token = MetricsToken(file: tokenFile)
    }

    /// Answers a request; on the HTTP thread.
    package func answer(_ request: HTTPRequest) -> HTTPResponse {
        guard request.method == "GET" || request.method == "HEAD" else {
            return HTTPResponse(status: 405, text: "only GET and HEAD are supported\n")
        }
        switch request.path {
        case "/livez": return status(health.isAlive, good: "alive", bad: "event loop stalled")
        case "/readyz": return status(health.isReady, good: "ready", bad: "not ready")
        case "/healthz":
            return healthz(verbose: request.queryValue("verbose") != nil && token.admits(request))
        case "/metrics":
            guard token.admits(request) else { return MetricsToken.refusal }
            return HTTPResponse(
                contentType: "text/plain; version=0.0.4; charset=utf-8",
                text: registry.prometheusText() + sampled())
        case "/":
            return HTTPResponse(text: "millrace: /livez /readyz /healthz?verbose /metrics\n")
        default: return HTTPResponse(status: 404, text: "not found: \(request.path)\n")
        }
    }

    private func status(_ isGood: Bool, good: String, bad: String) -> HTTPResponse {
        HTTPResponse(status: isGood ? 200 : 503, text: (isGood ? good : bad) + "\n")
    }

    private func healthz(verbose: Bool) -> HTTPResponse {
        let checks = health.checks()
        let isGood = !checks.isEmpty && checks.allSatisfy { $0.problem == nil }
        guard verbose else { return status(isGood, good: "ok", bad: "failing") }
        let lines = checks.map { check in
            check.problem.map { "[-] \(check.name): \($0)" } ?? "[+] \(check.name): ok"
        }
        let text = (lines + [isGood ? "healthy" : "failing"]).joined(separator: "\n") + "\n"
        return HTTPResponse(status: isGood ? 200 : 503, text: text)
    }
}
