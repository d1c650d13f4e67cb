/// `docs/reference/` of the settings, made from the tables, so that it cannot differ from them.
package enum ConfigReference {
    /// The pages: file name and Markdown.
    package static func pages() -> [(name: String, text: String)] {
        [("server-properties.md", serverProperties()), ("topic-settings.md", topicSettings())]
    }

    static func serverProperties() -> String {
        let own = ConfigTable.broker.keys.filter { $0.name.hasPrefix("millrace.") }
        let all = ConfigTable.broker.keys + ConfigTable.throttles.keys
        let used = all.filter {
            $0.documentation != nil && !$0.name.hasPrefix("millrace.")
        }
        let unused = all.filter { $0.documentation == nil }
        func list(_ keys: [ConfigKey]) -> String {
            keys.map { "`\($0.name)`" }.sorted().joined(separator: ", ") + "\n"
        }
        var text = serverIntroduction + "\n\n## Millrace settings\n\n"
        text += table(own.sorted { $0.name < $1.name })
        text += "\n## Kafka settings that take effect\n\n"
        text += table(used.sorted { $0.name < $1.name })
        text += "\n## Kafka security settings that stop the start\n\n"
        text += "Java plug-ins and Kerberos are not supported. A value other than the default or "
        text += "Kafka's built-in class stops the start, and is rejected at run time.\n\n"
        text += list(unused.filter(\.isUnsupportedSecurity))
        text += "\n## Kafka settings without effect\n\n"
        text += "These settings are validated, accepted and named in a warning.\n\n"
        return text + list(unused.filter { !$0.isUnsupportedSecurity })
    }

    private static let serverIntroduction = """
        # server.properties

        `make docs` generates this page from the tables in `Sources/Broker/Settings`.

        The file uses Java's properties format and Kafka's setting names.

        - **Precedence.** `--override key=value` overrides the environment, which overrides the
          file.
        - **Environment.** The variable for a key is `MILLRACE_` and the key in upper case, with `_`
          for `.`: `MILLRACE_LOG_DIRS`, `MILLRACE_MILLRACE_SHARDS`. In a listener or provider name,
          `__` stands for `_` and `___` for `-`. `KAFKA_` variables are reported, not applied.
        - **Per listener.** The prefix `listener.name.NAME.` sets a TLS or SASL setting for one
          listener, and `listener.name.NAME.MECHANISM.` sets a SASL setting for one mechanism.
        - **Run time.** Change `cluster-wide` and `per-broker` settings with `millrace config` or
          IncrementalAlterConfigs. `read-only` settings require a restart.
        - **Validation.** An unknown key stops the start. A setting without effect is logged as
          `config.warning`, or as `config.ignored` if it was set at run time. A security setting
          that cannot be enforced stops the start.
        """

    static func topicSettings() -> String {
        var text = """
            # Topic and group settings

            `make docs` generates this page from the tables in `Sources/Broker/Settings`.

            ## Topics

            A topic inherits the broker setting unless it sets its own value.

            | name | type | default | valid | broker setting | description |
            | --- | --- | --- | --- | --- | --- |

            """
        for key in ConfigTable.topic.keys.sorted(by: { $0.name < $1.name }) where !key.isInternal {
            let from = key.brokerKeys.map { "`\($0.name)`" }.joined(separator: ", ")
            text += "| `\(key.name)` | \(key.type) | \(shown(key.defaultValue)) | "
            text += "\(cell(key.valid)) | \(from) | \(cell(key.shownDocumentation)) |\n"
        }
        text += "\n## Groups\n\nThe `consumer.*` settings apply to a group that uses the "
        text += "consumer protocol (KIP-848), and the `share.*` settings to a share group. "
        text += "The `streams.*` settings are stored but have no effect.\n\n"
        text += "| name | type | default | valid | broker setting |\n"
        text += "| --- | --- | --- | --- | --- |\n"
        for key in ConfigTable.group.keys.sorted(by: { $0.name < $1.name }) {
            let from = key.brokerKeys.map { "`\($0.name)`" }.joined(separator: ", ")
            text += "| `\(key.name)` | \(key.type) | \(shown(key.defaultValue)) | "
            text += "\(cell(key.valid)) | \(from) |\n"
        }
        return text
    }

    private static func table(_ keys: [ConfigKey]) -> String {
        var text = "| name | type | default | valid | dynamic | description |\n"
        text += "| --- | --- | --- | --- | --- | --- |\n"
        for key in keys where !key.isInternal || key.documentation != nil {
            let value = key.isRequired && key.name == "node.id" ? "(required)" : nil
            text += "| `\(key.name)` | \(key.type) | \(value ?? shown(key.defaultValue)) | "
            let isStatic =
                DynamicSettingsAudit.staticOnly.contains(key.name)
                || SecurityRequests.loginKeys.contains(key.name)
            let mutability =
                ConfigRules.replicationDefaults.contains(key.name) ? .clusterWide : key.mutability
            text += "\(cell(key.valid)) | \((isStatic ? .readOnly : mutability).rawValue) | "
            text += "\(cell(key.shownDocumentation)) |\n"
        }
        return text
    }

    private static func shown(_ value: String?) -> String {
        guard let value else { return "" }
        return value.isEmpty ? "(empty)" : "`\(value)`"
    }

    private static func cell(_ text: String) -> String {
        text == "-" ? "" : String(text.flatMap { $0 == "|" ? "\\|" : "\($0)" })
    }
}
