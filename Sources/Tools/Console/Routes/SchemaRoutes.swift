internal import MillraceAuth
internal import MillraceClient
internal import MillraceNet
internal import MillraceSchemaClient
internal import Operations

/// The API endpoints of the schemas page.
enum SchemaRoutes {
    static func all(_ options: ConsoleOptions) -> [Route] {
        let versions = 1...Int(Int32.max)
        return [
            .read("schema/list") { _, cluster in
                try await SchemaOperations(options.registry(for: cluster)).list().json
            },
            .read("schema/describe", parameters: ["name", "version"]) { parameters, cluster in
                try await SchemaOperations(options.registry(for: cluster)).describe(
                    parameters.required("name"),
                    version: parameters.integer("version", in: versions)
                ).json
            },
            .read("schema/diff", parameters: ["name", "from", "to"]) { parameters, cluster in
                try await SchemaOperations(options.registry(for: cluster)).difference(
                    parameters.required("name"), from: parameters.integer("from", in: versions),
                    to: parameters.integer("to", in: versions)
                ).json
            },
        ]
    }
}

extension ConsoleOptions {
    /// The console's own login, or else that of the signed-in user if it travels safely.
    func registryLogin(for cluster: ClusterOperations) -> String? {
        if let own = RegistryClient.variable(RegistryClient.loginVariable) { return own }
        let isSafe = registryURLs.allSatisfy {
            $0.hasPrefix("https://") || Authority($0.dropFirst("http://".count))?.isLoopback == true
        }
        guard usesSASLLogin, isSafe,
            case .password(let user, .text(let password)) = cluster.settings.sasl?.source
        else { return nil }
        return "\(user):\(password)"
    }

    func registry(for cluster: ClusterOperations) throws(RegistryError) -> RegistryClient {
        guard !registryURLs.isEmpty else { throw RegistryClient.notConfigured }
        return try RegistryClient(
            urls: registryURLs.joined(separator: ","), login: registryLogin(for: cluster),
            trusted: registryCA.map { .file($0) }, timeout: .seconds(3))
    }

    /// How `millrace-sql` finds the registry.
    func registryVariables(for cluster: ClusterOperations) -> [String: String] {
        guard !registryURLs.isEmpty else { return [:] }
        var variables = [RegistryClient.urlVariable: registryURLs.joined(separator: ",")]
        variables[RegistryClient.loginVariable] = registryLogin(for: cluster)
        variables[RegistryClient.caVariable] =
            RegistryClient.variable(RegistryClient.caVariable) ?? registryCA
        return variables
    }
}
