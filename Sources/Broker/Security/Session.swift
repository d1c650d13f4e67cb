internal import MillraceBase

/// The identity of a connection and the period for which it is valid.
struct Session {
    /// A login replaces it.
    var info: ConnectionInfo
    /// False on a SASL listener until the first login succeeds.
    var isLoggedIn = true
    /// Nil if the session does not expire.
    var expiry: Instant?
}
