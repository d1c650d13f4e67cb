internal import CommandIO
internal import Glibc
internal import MillraceSchemaClient

extension Invocation {
    /// Returns the connection arguments of `millrace-sql`, and puts the schema registry's settings
    /// into the environment that it inherits.
    func prepareSQLProgram() throws(CLIError) -> [String] {
        let words = try sqlConnectionArguments()
        if let directory = text("secrets-dir") { setenv("MILLRACE_SECRETS_DIR", directory, 1) }
        try exportRegistry(connection: words)
        return words
    }

    /// - Parameter words: The connection arguments.
    func exportRegistry(connection words: [String]) throws(CLIError) {
        if let url = text("schema-registry") { setenv(RegistryClient.urlVariable, url, 1) }
        if let flag = words.firstIndex(of: "--ca") {
            setenv(RegistryClient.caVariable, words[flag + 1], 0)
        }
        _ = try registryIfConfigured()
    }
}
