package import MillraceBase

/// Decides whether an address opens connections too often. Every loop calls it.
package protocol ConnectionRateLimit: Sendable {
    /// Counts a new connection.
    /// - Returns: nil to accept it, or the time after which it is closed unread.
    func throttle(_ ip: IPAddress, at now: Instant) -> Duration?
}
