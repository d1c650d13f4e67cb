internal import MillraceSchemaFormats
internal import MillraceSchemas
internal import MillraceStreams
internal import SQLEngine
internal import SQLLanguage

extension RecordSchema.Language {
    /// The value of the option `format`.
    var formatName: String {
        switch self {
        case .avro: "avro-confluent"
        case .protobuf: "proto-registry"
        case .json: "json-registry"
        }
    }
}

extension TableOptions {
    /// Reads the options of a format that uses a schema registry; nil for another format.
    func registryFormat(_ keys: [String]) throws(ScriptError) -> RegistryFormat? {
        guard let option = option(keys),
            let language = RecordSchema.Language.allCases.first(where: {
                $0.formatName == option.value.lowercased()
            })
        else { return nil }
        let prefix = "\(option.key.dropLast("format".count))\(language.formatName)."
        var format = RegistryFormat(language)
        format.url = try text(prefix + "url", prefix + "schema-registry.url")
        format.subject = try text(prefix + "subject", prefix + "schema-registry.subject")
        format.schema = try text(prefix + "schema")
        if language == .protobuf { format.message = try text(prefix + "message") }
        format.login = try secret(prefix + "basic-auth.user-info")
        _ = try choice(prefix + "basic-auth.credentials-source", ["USER_INFO"])
        guard format.url?.contains("@") == true else { return format }
        throw error(
            prefix + "url",
            "the registry's URL must not contain a login; use "
                + "'\(prefix)basic-auth.user-info' = '${secret:NAME}'"
        )
    }
}
