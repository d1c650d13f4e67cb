internal import MillraceAuth
internal import MillraceClient
internal import MillraceRuntime

/// Where and how the jobs of a worker log in with delegation tokens.
struct JobLogin: Sendable {
    /// SASL listeners.
    let bootstrap: String
    let mechanism: SASLMechanism

    /// Returns nil if jobs do not use tokens.
    init?(_ settings: WorkerSettings) {
        let own = settings.security.sasl
        guard let bootstrap = settings.jobBootstrap ?? own.map({ _ in settings.bootstrap }) else {
            return nil
        }
        self.bootstrap = bootstrap
        mechanism = own?.mechanism == .scramSHA256 ? .scramSHA256 : .scramSHA512
    }

    /// Whether the job needs a token. Its arguments may give other credentials or another cluster.
    func applies(to record: JobRecord) -> Bool {
        !record.arguments.contains { word in
            JobLoginVariables.overridingFlags.contains { word == $0 || word.hasPrefix("\($0)=") }
        }
    }

    func environment(tokenFile: String) -> [String: String] {
        [
            JobLoginVariables.bootstrap: bootstrap, JobLoginVariables.tokenFile: tokenFile,
            JobLoginVariables.mechanism: mechanism.rawValue,
        ]
    }

    /// The worker's connection settings, changed to act as a job.
    func client(_ worker: ClientSettings, token: JobToken) -> ClientSettings {
        var client = worker
        client.bootstrap = (try? ClientSettings(bootstrap: bootstrap))?.bootstrap ?? []
        client.sasl = token.credentials(mechanism)
        return client
    }
}
