internal import MillraceAuth

/// A risk that `cluster health` reports although the cluster works.
package struct ClusterWarning: Sendable {
    /// The JSON value of `kind`.
    package enum Kind: String, Sendable {
        case openAccess = "open_access"
        /// A check was denied or timed out.
        case incomplete = "incomplete_check"
        case fewVoters = "too_few_voters"
        case unreplicatedInternalTopics = "internal_topics_unreplicated"
        case unreplicatedTopics = "topics_unreplicated"
        case certificateExpiring = "certificate_expiring"
        case recordsLost = "records_may_be_lost"
        case readerBehind = "reader_behind"
        case diskLow = "disk_low"
        case tombstonesKept = "tombstones_kept"
        case strayDirectories = "stray_directories"
        case heartbeatInterval = "heartbeat_interval"
        case noWorker = "worker_disconnected"
        case jobAtRisk = "job_at_risk"
        case unboundedTopics = "topics_never_expire"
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

    func warning(nodes: [Int32]) -> ClusterWarning {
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
        return ClusterWarning(
            kind: .openAccess,
            what: "the cluster is open to anyone who can reach \(nodeList(nodes)): \(cause)",
            remedy: remedy, nodes: nodes)
    }
}
