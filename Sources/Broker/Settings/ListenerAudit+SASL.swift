// Decides whether settings for SASL and authorization take effect.
extension ListenerAudit {
    /// Whether the key configures logins, and may therefore have a listener prefix.
    static func isLoginKey(_ name: String) -> Bool {
        name.hasPrefix("sasl.") || name == "connections.max.reauth.ms"
    }

    /// Returns why a key for logins has no effect, and whether that must stop the start.
    func missingSASL(_ key: ListenerKey, _ value: String) -> (String, Bool)? {
        if value.isEmpty || value == ConfigTable.broker[key.name]?.defaultValue { return nil }
        let config = view.fixed
        let controller = config.list("controller.listener.names").prefix(1).map { $0.uppercased() }
        let used = (listeners.map(\.name) + controller).filter(config.usesSASL)
            .filter { key.listener == nil || key.listener == $0.lowercased() }
        guard used.isEmpty else { return disabledMechanism(key, on: used) }
        // A dedicated controller often shares its file with the brokers.
        let isForBrokers =
            listeners.allSatisfy(\.isController) && key.listener.map(config.usesSASL) ?? true
        let subject = key.listener.map { "no listener named \($0.uppercased())" } ?? "no listener"
        return (
            "\(subject) uses SASL; map one to SASL_SSL in listener.security.protocol.map, or "
                + "remove the setting",
            SecurityRequests.loginKeys.contains(key.name) && !isForBrokers
        )
    }

    private func disabledMechanism(_ key: ListenerKey, on used: [String]) -> (String, Bool)? {
        let isOAuth = key.name.hasPrefix("sasl.oauthbearer.")
        guard let mechanism = key.mechanism ?? (isOAuth ? "oauthbearer" : nil) else { return nil }
        let isEnabled = used.contains { name in
            let enabled = view.fixed.value("sasl.enabled.mechanisms", listener: name)?.text ?? ""
            return ConfigKey.elements(of: enabled.lowercased()).contains(mechanism)
                || !listeners.contains { $0.name == name }
        }
        return isEnabled
            ? nil : ("sasl.enabled.mechanisms does not list \(mechanism.uppercased())", false)
    }

    func missingAuthorizer(_ key: ListenerKey) -> String? {
        let needsAuthorizer = ["super.users", "allow.everyone.if.no.acl.found"].contains(key.name)
        guard needsAuthorizer, view.fixed.text("authorizer.class.name")?.isEmpty != false else {
            return nil
        }
        return "authorizer.class.name is not set, so every client is allowed everything: set "
            + "it to org.apache.kafka.metadata.authorizer.StandardAuthorizer"
    }
}
