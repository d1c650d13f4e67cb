internal import CommandIO
internal import MillraceNet
internal import MillraceSchemaClient

extension SharedFlags {
    static let schemaRegistry = Flag(
        "schema-registry", .text("URL[,...]"),
        "Use this schema registry (default: MILLRACE_SCHEMA_REGISTRY); log in with USER:PASSWORD "
            + "from MILLRACE_SCHEMA_REGISTRY_LOGIN")
}

extension Invocation {
    /// The registry of the flag or the environment; nil if neither names one.
    func registryIfConfigured() throws(CLIError) -> RegistryClient? {
        let ca = text("ca") ?? RegistryClient.variable("MILLRACE_CA")
        do {
            return try RegistryClient.configured(
                flag: text("schema-registry"), trusted: ca.map { .file($0) }, timeout: timeout)
        } catch { throw .usage(error.description) }
    }

    func registry() throws(CLIError) -> RegistryClient {
        guard let client = try registryIfConfigured() else {
            throw .usage(RegistryClient.notConfigured.description)
        }
        return client
    }
}
