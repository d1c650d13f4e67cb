package import MillraceBase
public import MillraceProtocol

/// Why a client's operation failed.
public enum ClientError: Error, Hashable, Sendable, CustomStringConvertible {
    /// The broker refused, with its code and a message: its own or ours.
    case refused(ErrorCode, String)
    /// No connection to a broker that could answer; who and why, a sentence.
    case unreachable(String)
    /// No answer, or no success, within the time; what was waited for.
    case timedOut(String)
    /// The broker serves no version of this API that we speak.
    case unsupported(ApiKey)
    /// What came cannot be read, or what should go cannot be written.
    case malformed(String)
    /// The settings are unusable; a sentence.
    case settings(String)
    /// The buffer is full.
    case bufferFull
    /// The client was closed.
    case closed

    /// The words of an `.unreachable` error for a connection that ended during its first login.
    package static let closedDuringLogin = "closed the connection during authentication"

    /// A timeout that also reports its likely cause, if one is known.
    package static func timedOut(_ what: String, cause: (some CustomStringConvertible)?) -> Self {
        .timedOut(cause.map { "\(what): \($0)" } ?? what)
    }

    /// The failure of a fetch that gets CORRUPT_MESSAGE.
    package static func damaged(_ partition: NamedPartition, at offset: Offset) -> ClientError {
        .refused(
            .corruptMessage,
            "\(partition) is damaged at offset \(offset.rawValue); see \"A damaged record\" in "
                + "docs/cluster/recovery.md")
    }

    /// Whether the same request may succeed later.
    public var isRetriable: Bool {
        switch self {
        case .refused(let code, _): code.isRetriable
        case .unreachable, .timedOut: true
        default: false
        }
    }

    /// Whether the login failed, or the client and the listener disagree about using SASL.
    public var isAuthenticationFailure: Bool {
        switch self {
        case .refused(.saslAuthenticationFailed, _), .refused(.unsupportedSaslMechanism, _),
            .refused(.illegalSaslState, _):
            true
        default: false
        }
    }

    /// Whether the broker denied access to a topic, group, transactional id, token or the cluster.
    public var isAuthorizationFailure: Bool {
        switch self {
        case .refused(.topicAuthorizationFailed, _), .refused(.groupAuthorizationFailed, _),
            .refused(.clusterAuthorizationFailed, _),
            .refused(.transactionalIdAuthorizationFailed, _),
            .refused(.delegationTokenAuthorizationFailed, _):
            true
        default: false
        }
    }

    /// This error if a broker returned it, otherwise nil.
    var rejection: ClientError? { if case .refused = self { self } else { nil } }

    /// Whether metadata are asked for before the next try.
    package var isStaleMetadata: Bool {
        switch self {
        case .refused(let code, _): code.isStaleMetadata
        case .unreachable, .timedOut: true
        default: false
        }
    }

    /// One line for people.
    public var description: String {
        switch self {
        case .refused(let code, let message): message.isEmpty ? "\(code)" : "\(code): \(message)"
        case .unreachable(let why): why
        case .timedOut(let what): "timed out waiting for \(what)"
        case .unsupported(let api): "the broker does not support the \(api.name) API"
        case .malformed(let what): "malformed data: \(what)"
        case .settings(let text): text
        case .bufferFull: "the producer's buffer is full; send more slowly or raise bufferBytes"
        case .closed: "the client is closed"
        }
    }
}

/// A partition by its topic's name: how clients speak of it.
public struct NamedPartition: Hashable, Comparable, Sendable, CustomStringConvertible {
    /// The topic's name.
    public var topic: String
    /// Its number in the topic, from 0.
    public var index: Int32

    /// The partition of a topic.
    public init(_ topic: String, _ index: Int32) {
        self.topic = topic
        self.index = index
    }

    /// By topic, then by number.
    public static func < (a: Self, b: Self) -> Bool {
        a.topic == b.topic ? a.index < b.index : a.topic < b.topic
    }

    /// As Kafka names it: `topic-0`.
    public var description: String { "\(topic)-\(index)" }
}

/// Who is asked.
package enum RequestTarget: Hashable, Sendable {
    /// Any broker that is there.
    case any
    case node(NodeID)
}

/// Names a request of one machine; the answer bears it.
package typealias RequestToken = UInt64
