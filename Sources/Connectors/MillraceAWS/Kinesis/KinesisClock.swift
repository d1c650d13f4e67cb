package import MillraceBase
internal import MillraceStreams

/// The clock of the Kinesis connectors. Tests use a virtual one.
package protocol KinesisClock {
    var now: Moment { get }
    /// Throws if the connector is cancelled.
    func sleep(for duration: Duration) throws
}

/// The host's clocks.
struct KinesisSystemClock: KinesisClock {
    let context: ConnectorContext

    var now: Moment { SystemClock.now() }

    func sleep(for duration: Duration) throws { try context.pause(for: duration) }
}

/// The difference between the server's clock, which sets arrival times, and the host's.
struct ServerClockOffset {
    private(set) var milliseconds: Int64 = 0

    /// Corrects the offset if it contradicts a response's `Date` header, which has whole seconds.
    mutating func observe(date: String, sent: Timestamp, received: Timestamp) {
        guard let server = Self.parse(date) else { return }
        let isBehind = received.rawValue + milliseconds < server
        let isAhead = sent.rawValue + milliseconds > server + 2000
        if isBehind || isAhead { milliseconds = server - received.rawValue }
    }

    /// Parses a date such as `Sun, 06 Nov 1994 08:49:37 GMT` into Unix milliseconds.
    private static func parse(_ date: String) -> Int64? {
        let months = "Jan Feb Mar Apr May Jun Jul Aug Sep Oct Nov Dec".split(separator: " ")
        let parts = date.split { $0 == " " || $0 == ":" }
        guard parts.count >= 7, let month = months.firstIndex(of: parts[2]) else { return nil }
        let numbers = [1, 3, 4, 5, 6].compactMap { UInt16(parts[$0]).map(Int64.init) }
        guard numbers.count == 5 else { return nil }
        let day = CivilDate(year: numbers[1], month: Int64(month) + 1, day: numbers[0])
        return (((day.daysSince1970 * 24 + numbers[2]) * 60 + numbers[3]) * 60 + numbers[4]) * 1000
    }
}
