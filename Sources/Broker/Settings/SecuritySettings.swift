package import MillraceAuth

/// A node's settings for authentication, authorization and quotas.
package struct SecuritySettings: Sendable {
    /// Validation of OAUTHBEARER tokens: `sasl.oauthbearer.*`.
    package struct OAuth: Hashable, Sendable {
        /// A `file:` or `https:` URL.
        package var keySetURL: String
        package var keySetRefresh: Duration = .seconds(3600)
        package var audiences: [String] = []
        package var issuer: String?
        package var subjectClaim = "sub"
        package var clockSkew: Duration = .seconds(30)
    }

    /// How one listener identifies its clients.
    package struct Listener: Sendable {
        /// Empty on a listener without SASL.
        package var mechanisms: [SASLMechanism] = []
        /// The `user_NAME` options of `plain.sasl.jaas.config`.
        package var plainUsers: [(name: String, password: String)] = []
        package var oauth: OAuth?
        /// `connections.max.reauth.ms`; nil if sessions do not expire.
        package var sessionMax: Duration?
        /// `ssl.principal.mapping.rules`
        package var mappingRules = "DEFAULT"

        package init() {}
    }

    /// `delegation.token.*`
    package struct Tokens: Sendable {
        /// Nil disables delegation tokens.
        package var secretKey: String?
        package var lifetimeMax: Duration = .seconds(7 * 86_400)
        package var renewalPeriod: Duration = .seconds(86_400)
        package var expiryCheckInterval: Duration = .seconds(3600)
    }

    /// The measuring window of quotas: `quota.window.num` and `quota.window.size.seconds`.
    package struct QuotaWindow: Sendable {
        package var samples = 11
        package var sampleLength: Duration = .seconds(1)
    }

    /// This node's login on a SASL listener for nodes.
    package struct NodeLogin: Sendable {
        package var mechanism: SASLMechanism
        package var user: String
        package var password: String
    }

    package var authorization = AuthorizationPolicy()
    /// By listener name, as in `ListenerSettings.name`.
    package var listeners: [String: Listener] = [:]
    package var tokens = Tokens()
    package var quotaWindow = QuotaWindow()
    /// `controller.quota.window.*`
    package var mutationQuotaWindow = QuotaWindow()
    /// `sasl.server.max.receive.size`: the largest request before a login.
    package var loginBytesMax = 524_288
    /// `connection.failed.authentication.delay.ms`
    package var failedLoginDelay: Duration = .milliseconds(100)
    /// Set if the inter-broker listener uses SASL.
    package var interBrokerLogin: NodeLogin?
    /// Set if the controller listener uses SASL.
    package var controllerLogin: NodeLogin?

    package init() {}
}
