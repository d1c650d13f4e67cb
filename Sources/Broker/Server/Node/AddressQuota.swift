internal import Broker
internal import MillraceBase
internal import MillraceNet

/// Applies `connection_creation_rate` to the listeners for clients.
struct AddressQuota: ConnectionRateLimit {
    let ledger: QuotaLedger

    func throttle(_ ip: IPAddress, at now: Instant) -> Duration? {
        ledger.throttleConnection(from: { ip.description }, at: now)
    }
}
