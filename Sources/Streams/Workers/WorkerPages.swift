internal import MillraceBase
internal import MillraceHTTP
internal import MillraceNet
internal import Settings
internal import Synchronization

/// A worker's HTTP port: whether it lives, and metrics for Prometheus.
final class WorkerPages: Sendable {
    private let registry: MetricsRegistry
    private let server: HTTPServer?
    private let signatureExpiries = Mutex<[String: Int64]>([:])

    init(
        _ address: NodeSettings.Address?, _ registry: MetricsRegistry, tokenFile: String, log: Log
    ) throws(PoolError) {
        self.registry = registry
        guard let address else {
            server = nil
            return
        }
        let limit = HTTPConnectionLimit(log: log, metrics: registry)
        let token = MetricsToken(file: tokenFile)
        do throws(NetError) {
            server = try HTTPServer(host: address.host, port: address.port, limit: limit) {
                request in
                switch request.path {
                case "/metrics" where !token.admits(request): MetricsToken.refusal
                case "/metrics":
                    HTTPResponse(
                        contentType: "text/plain; version=0.0.4; charset=utf-8",
                        text: registry.prometheusText())
                case "/livez": HTTPResponse(text: "alive\n")
                default:
                    HTTPResponse(
                        status: 404, text: "not found; available paths: /livez, /metrics\n")
                }
            }
        } catch { throw PoolError("millrace.http.listener: \(error)") }
    }

    /// Shows how the jobs fare, and those that are gone as gone.
    func show(_ states: [String: JobHere], gone: some Sequence<String>) {
        for job in gone where states[job] == nil {
            set(job, JobHere(wanted: 0, running: 0, restarts: 0, trouble: nil, isRefused: false))
        }
        for (job, state) in states { set(job, state) }
    }

    private func set(_ job: String, _ state: JobHere) {
        let labels = MetricsRegistry.labels(ofJob: job)
        registry.gauge(
            "millrace_worker_job_processes", help: "Processes of the job running on this worker.",
            labels
        ).set(state.running)
        registry.gauge(
            "millrace_worker_job_processes_wanted",
            help: "Processes of the job assigned to this worker.", labels
        ).set(state.wanted)
        registry.gauge(
            "millrace_worker_job_restarts",
            help: "Unexpected exits of the job's processes on this worker.", labels
        ).set(state.restarts)
        registry.gauge(
            "millrace_worker_job_refused", help: "1 if this worker rejected the job, otherwise 0.",
            labels
        ).set(state.isRefused ? 1 : 0)
    }

    /// - Parameter time: Seconds since 1970; nil removes the metric.
    func showSignature(of job: String, expiring time: Int64?) {
        signatureExpiries.withLock { $0[job] = time }
        guard time != nil else { return }

        registry.gauge(
            "millrace_worker_job_signature_expiry_seconds",
            help: "When the certificate of the job's signature expires, in Unix seconds.",
            MetricsRegistry.labels(ofJob: job)
        ) { [weak self] in self?.signatureExpiries.withLock { $0[job] }.map { Double($0) } }
    }

    func stop() { server?.stop() }
}

extension MetricsRegistry {
    /// The labels of every job metric. Prometheus renames `job` to `exported_job`, so queries use
    /// `job_name`.
    static func labels(ofJob name: String) -> Labels { [("job", name), ("job_name", name)] }
}
