internal import MillraceAuth
internal import MillraceBase
internal import MillraceClient
internal import MillraceClientCore
internal import MillraceProtocol

/// A risk that `cluster health` reports although the cluster works.
package struct ClusterWarning: Sendable {
    /// The JSON value of `kind`.
    package enum Kind: String, Sendable {
        case openAccess = "open_access"
        /// The caller lacks a permission that one of the checks needs.
        case incomplete = "incomplete_check"
    }

    package let kind: Kind
    package let what: String
    package let remedy: String
    package var nodes: [Int32] = []

    var json: JSONValue {
        .object([
            ("kind", .text(kind.rawValue)), ("what", .text(what)), ("remedy", .text(remedy)),
            ("nodes", .list(nodes.map { JSONValue($0) })),
        ])
    }
}

/// Why a broker grants access to clients without an ACL, as its settings show.
package enum OpenAccess: CaseIterable, Sendable {
    case noAuthorizer, anonymousSuperUser, allowsEveryone

    /// Returns nil if the broker denies by default, or if all its listeners authenticate clients.
    package init?(settings: [String: String]) {
        let policy = AuthorizationPolicy { settings[$0] }
        if !policy.isEnabled {
            guard Self.admitsAnonymous(settings) else { return nil }
            self = .noAuthorizer
        } else if policy.superUsers.contains(.anonymous) {
            self = .anonymousSuperUser
        } else if policy.allowsWithoutAcl {
            self = .allowsEveryone
        } else {
            return nil
        }
    }

    private static func admitsAnonymous(_ settings: [String: String]) -> Bool {
        func pairs(_ key: String) -> [[Substring]] {
            (settings[key] ?? "").uppercased().filter { !$0.isWhitespace }.split(separator: ",")
                .map { $0.split(separator: ":") }
        }
        let protocols = pairs("listener.security.protocol.map")
        let names = pairs("listeners").compactMap(\.first)
        return names.isEmpty
            || names.contains { name in
                let kind = protocols.first { $0.first == name }?.last ?? name
                let clientAuth =
                    settings["listener.name.\(name.lowercased()).ssl.client.auth"]
                    ?? settings["ssl.client.auth"]
                return !kind.hasPrefix("SASL_") && (kind != "SSL" || clientAuth != "required")
            }
    }

    fileprivate func warning(nodes: [Int32]) -> ClusterWarning {
        let (cause, remedy) =
            switch self {
            case .noAuthorizer:
                (
                    "clients need no credentials and there is no authorizer",
                    "close it with millrace cluster secure, or restrict its ports with a firewall"
                )
            case .anonymousSuperUser:
                (
                    "User:ANONYMOUS is a super user",
                    "once all clients authenticate, run millrace cluster secure enforce, or "
                        + "remove it from super.users"
                )
            case .allowsEveryone:
                (
                    "allow.everyone.if.no.acl.found is true",
                    "create ACLs for all clients, then remove that setting"
                )
            }
        let named =
            (nodes.count == 1 ? "node " : "nodes ") + nodes.map { "\($0)" }.joined(separator: ", ")
        return ClusterWarning(
            kind: .openAccess,
            what: "the cluster is open to anyone who can reach \(named): \(cause)", remedy: remedy,
            nodes: nodes)
    }
}

extension ClusterOperations {
    /// Checks the security settings of the brokers that respond.
    func warnings(about state: ClusterState, within timeout: Duration) async -> [ClusterWarning] {
        let admin = admin.limited(to: timeout)
        var open: [OpenAccess: [Int32]] = [:]
        var (isDenied, hasAuthorizer) = (false, false)
        var unchecked: [Int32] = []
        let live = state.brokers.filter { !$0.isFenced && state.silent[$0.brokerId] == nil }
        for id in live.map(\.brokerId).sorted() {
            do throws(ClientError) {
                var settings: [String: String] = [:]
                for entry in try await admin.describeConfigs(of: .broker(NodeID(id))) {
                    settings[entry.name] = entry.value
                }
                if let cause = OpenAccess(settings: settings) { open[cause, default: []] += [id] }
                hasAuthorizer = hasAuthorizer || AuthorizationPolicy { settings[$0] }.isEnabled
            } catch {
                if case .refused(.clusterAuthorizationFailed, _) = error { isDenied = true }
                unchecked.append(id)
            }
        }
        var warnings = OpenAccess.allCases.compactMap { cause in open[cause].map(cause.warning) }
        if !unchecked.isEmpty {
            warnings.append(
                ClusterWarning(
                    kind: .incomplete, what: "the security settings were not checked",
                    remedy: isDenied
                        ? "grant this principal DescribeConfigs on the cluster"
                        : "run the check again", nodes: unchecked))
        }
        if isDenied || hasAuthorizer, await !seesAllTopics(admin) {
            warnings.append(
                ClusterWarning(
                    kind: .incomplete,
                    what: "only the topics that this principal can describe were checked",
                    remedy: "grant it Describe and DescribeConfigs on topic '*'"))
        }
        return warnings
    }

    /// Brokers omit denied topics from a listing, but deny a request for an arbitrary name.
    func seesAllTopics(_ admin: Admin) async -> Bool {
        let probe = try? await admin.describeTopics(["millrace-health-check"])
        return probe?.first?.errorCode != ErrorCode.topicAuthorizationFailed.rawValue
    }
}
