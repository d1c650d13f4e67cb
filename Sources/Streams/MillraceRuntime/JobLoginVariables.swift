internal import MillraceAuth
package import MillraceClient

/// The environment variables with which a worker gives a job process its delegation token.
///
/// Executables that were built before SASL existed ignore them and connect as they did before.
package enum JobLoginVariables {
    package static let bootstrap = "MILLRACE_JOB_BOOTSTRAP_SERVER"
    package static let tokenFile = "MILLRACE_JOB_TOKEN_FILE"
    package static let mechanism = "MILLRACE_JOB_TOKEN_MECHANISM"

    /// A job that is submitted with one of these flags gets no token.
    package static let overridingFlags = [
        "-b", "--bootstrap-server", "--command-config", "--cert", "--sasl-user",
        "--sasl-token-file",
    ]

    /// Makes the client log in with the token, if the variables are set.
    package static func apply(to client: inout ClientSettings, variable: (String) -> String?) {
        guard let file = variable(tokenFile), let servers = variable(bootstrap),
            let addresses = try? ClientSettings(bootstrap: servers).bootstrap
        else { return }
        client.bootstrap = addresses
        let named = variable(mechanism).flatMap(SASLMechanism.init)
        client.sasl = .delegationToken(file: file, mechanism: named ?? .scramSHA512)
    }
}
