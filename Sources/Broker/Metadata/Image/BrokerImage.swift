package import BrokerProtocol
package import MillraceBase
internal import MillraceProtocol

/// A registered broker: its last registration, with what has changed since.
package struct BrokerImage: Equatable, Sendable {
    /// An address of a listener.
    package typealias Endpoint = RegisterBrokerRecord.EndPoint

    /// The registration; `fenced`, `inControlledShutdown` and the directories are kept up.
    package var registration: RegisterBrokerRecord

    package var id: NodeID { NodeID(registration.brokerId) }
    /// The offset of the registration's record: newer than any before it.
    package var epoch: Int64 { registration.brokerEpoch }
    package var incarnation: Uuid { registration.incarnationId }
    package var rack: String? { registration.rack }
    /// Fenced brokers lead nothing and are told to nobody.
    package var isFenced: Bool { registration.fenced }
    package var isShuttingDown: Bool { registration.inControlledShutdown }
    /// Whether its heartbeats report free space below `millrace.disk.min.free.bytes`.
    package var isLowOnDisk: Bool { registration.cordonedLogDirs?.isEmpty == false }
    /// Whether its heartbeats report that it rejects Produce requests for lack of space.
    package var isDiskFull: Bool { registration.isDiskFull }
    package var endpoints: [Endpoint] { registration.endPoints }
    package var directories: [Uuid] { registration.logDirs }

    /// Where the broker's listener of that name is reached.
    package func endpoint(listener: String) -> Endpoint? {
        registration.endPoints.first { $0.name == listener }
    }

    /// The epoch of the last life that was unfenced: later ones wrote nothing that counts. −1:
    /// none.
    package var servedEpoch: Int64 { isFenced ? registration.servedEpoch : epoch }

    /// The record beside the registration holds `servedEpoch` only where it does not follow.
    mutating func setFenced(_ isFenced: Bool) {
        registration.servedEpoch = isFenced ? servedEpoch : -1
        registration.fenced = isFenced
    }

    mutating func apply(_ change: BrokerRegistrationChangeRecord) {
        if change.fenced != 0 { setFenced(change.fenced > 0) }
        if change.inControlledShutdown != 0 {
            registration.inControlledShutdown = change.inControlledShutdown > 0
        }
        if change.diskFull != 0 { registration.isDiskFull = change.diskFull > 0 }
        if !change.logDirs.isEmpty { registration.logDirs = change.logDirs }
        if let cordoned = change.cordonedLogDirs { registration.cordonedLogDirs = cordoned }
    }
}

/// What settings belong to.
package struct ConfigResource: Hashable, Comparable, Sendable {
    /// Kafka's number of each kind.
    package enum Kind: Int8, Sendable, CaseIterable {
        case topic = 2
        case broker = 4
        case brokerLogger = 8
        case clientMetrics = 16
        case group = 32
    }

    /// A number, so that kinds of later versions are kept.
    package var type: Int8
    /// Of a broker: its id as text; empty for all brokers.
    package var name: String

    package init(_ kind: Kind, _ name: String) { (type, self.name) = (kind.rawValue, name) }
    package init(type: Int8, name: String) { (self.type, self.name) = (type, name) }

    package var kind: Kind? { Kind(rawValue: type) }

    // By bytes: a group's name is any UTF-8, and two that look alike are not the same.
    package static func < (a: Self, b: Self) -> Bool {
        a.type == b.type
            ? a.name.utf8.lexicographicallyPrecedes(b.name.utf8) : a.type < b.type
    }

    package static func == (a: Self, b: Self) -> Bool {
        a.type == b.type && a.name.utf8.elementsEqual(b.name.utf8)
    }
}
