internal import MillraceAuth
internal import MillraceBase
internal import Synchronization

/// Counts throttling by quota and client, for the metrics. Any thread may use it.
final class ThrottleCounts: Sendable {
    /// The counters of one label set.
    struct Series: Sendable {
        let labels: String
        var count: Int64 = 0
        var milliseconds: Int64 = 0
        var last: Instant
    }

    /// Further clients are counted as `<other>`.
    private static let seriesMax = 1000
    private static let labelBytesMax = 128
    /// A series ends when its client has not been throttled for this long.
    private static let lifetime = Duration.seconds(3600)

    private let byLabels = Mutex<[String: Series]>([:])

    func count(
        _ quota: QuotaKey, user: String = "", clientID: String = "", address: String = "",
        _ milliseconds: Int32, at now: Instant
    ) {
        let names = [("user", user), ("client_id", clientID), ("address", address)]
        func labels(_ value: (String) -> String) -> String {
            MetricsText.labels(
                [("quota", quota.rawValue)]
                    + names.filter { !$1.isEmpty }.map { ($0, value($1)) })
        }
        let own = labels { $0.prefix(bytes: Self.labelBytesMax) }
        byLabels.withLock { all in
            let key =
                all.count < Self.seriesMax || all[own] != nil ? own : labels { _ in "<other>" }
            var series = all[key] ?? Series(labels: key, last: now)
            series.count += 1
            series.milliseconds &+= Int64(milliseconds)
            series.last = now
            all[key] = series
        }
    }

    /// Drops the expired series and returns the others.
    func sample(at now: Instant) -> [Series] {
        byLabels.withLock { all in
            all = all.filter { now < $0.value.last + Self.lifetime }
            return Array(all.values)
        }
    }
}
