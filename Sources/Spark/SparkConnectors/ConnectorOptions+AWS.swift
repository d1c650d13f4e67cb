internal import MillraceAWS
internal import MillraceBase
internal import MillraceStreams
internal import SQLConnectors
internal import SparkRuntime
internal import SparkWire

extension ConnectorOptions {
    /// Ignoring one of these would read or write the stream of another account.
    func refuseAWSRoles() throws(SparkError) {
        let names = [
            "roleArn", "awsSTSRoleARN", "kinesis.stsRoleArn", "serviceCredential",
            "kinesis.credentialProviderClass",
        ]
        guard let name = names.first(where: { self[$0] != nil }) else { return }
        throw .unsupported(
            "the \(format) option \(name)",
            instead: "use the options awsAccessKey, awsSecretKey and awsSessionToken")
    }

    /// The settings of `AWSOptions`, with the defaults that Spark's connectors take from the
    /// endpoint and the environment.
    /// - Parameter values: Gets the keys of the environment.
    func awsSettings(_ values: inout OptionValues, stream: String) throws(SparkError) -> AWSSettings
    {
        func variable(_ name: String) -> String? {
            environmentVariable(name).flatMap { $0.isEmpty ? nil : $0 }
        }
        let keys = [AWSOptions.accessKeyID, AWSOptions.secretAccessKey]
        let absent = keys.filter { values.secrets[$0] == nil }
        if absent.count == 1 { throw missing(name(of: absent[0]), example: "${secret:NAME}") }
        let variables = ["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN"]
        if absent.count == 2, variables.prefix(2).allSatisfy({ variable($0) != nil }) {
            for (option, name) in zip(keys + [AWSOptions.sessionToken], variables)
            where values.secrets[option] == nil {
                values.secrets[option] = Secret("variable-\(name)")
                values.inlineSecrets["variable-\(name)"] = variable(name)
            }
        }
        if values.secrets[AWSOptions.sessionToken] == nil, !values.inlineSecrets.isEmpty {
            // The token in the secrets directory belongs to other keys.
            values.secrets[AWSOptions.sessionToken] = Secret("option-awsSessionToken")
        }
        let endpoint = values[AWSOptions.endpoint] ?? ""
        if !endpoint.isEmpty, !endpoint.contains("://") {
            values.texts[AWSOptions.endpoint] = "https://\(endpoint)"
        }
        let inEndpoint = endpoint.firstMatch(
            of: /\.([a-z]{2}(?:-[a-z]+)+-\d+)\.(?:vpce\.)?amazonaws\./)
        let regions = [
            values[AWSOptions.region], AWSOptions.region(inARN: stream),
            inEndpoint.map { String($0.1) }, variable("AWS_REGION"), variable("AWS_DEFAULT_REGION"),
        ]
        values.texts[AWSOptions.region] = regions.compactMap { $0 }.first
        return AWSOptions.settings(values, stream: stream)
    }
}
