internal import MillraceBase
internal import Settings
internal import Synchronization

/// The usage of one quota by the clients that share it. Any thread may charge it.
///
/// The limit is an argument, so a changed quota keeps the measured usage. Delays are in seconds.
final class QuotaAccount: Sendable {
    private let usage: Mutex<(rate: SampledRate, bucket: TokenBucket)>

    init(_ window: SecuritySettings.QuotaWindow) {
        usage = Mutex((SampledRate(window), TokenBucket(window)))
    }

    /// Whether a new account would behave the same.
    func isIdle(at now: Instant) -> Bool {
        usage.withLock { usage in
            usage.rate.advance(to: now)
            return usage.rate.isEmpty && usage.bucket.isFull(at: now)
        }
    }

    /// Charges an amount that was used already, and returns the delay.
    @discardableResult
    func charge(_ amount: Double, limit: Double, at now: Instant) -> Double {
        usage.withLock { usage in
            usage.rate.advance(to: now)
            usage.rate.add(amount, at: now)
            return usage.rate.delay(limit: limit, at: now)
        }
    }

    /// Charges an amount only if it fits the quota, or if the window is empty. Without the second
    /// case, a batch that exceeds a window's quota could never be fetched.
    func request(
        _ amount: Double, limit: Double, at now: Instant
    ) -> (isGranted: Bool, delay: Double) {
        usage.withLock { usage in
            usage.rate.advance(to: now)
            let delay = usage.rate.delay(limit: limit, adding: amount, at: now)
            guard delay == 0 || usage.rate.isEmpty else {
                return (false, min(delay, usage.rate.secondsUntilEmpty(at: now)))
            }
            usage.rate.add(amount, at: now)
            return (true, delay)
        }
    }

    /// Takes tokens unless the bucket is in debt.
    /// - Parameter isStrict: if false, takes them in any case.
    /// - Returns: whether they were taken.
    func take(_ tokens: Int, limit: Double, isStrict: Bool, at now: Instant) -> Bool {
        usage.withLock { usage in
            usage.bucket.refill(limit: limit, at: now)
            guard !isStrict || usage.bucket.delay == 0 else { return false }
            usage.bucket.take(Double(tokens))
            return true
        }
    }

    /// Returns unused tokens to the bucket. The result is the delay until it is out of debt.
    func refund(_ tokens: Int, limit: Double, at now: Instant) -> Double {
        usage.withLock { usage in
            usage.bucket.refill(limit: limit, at: now)
            usage.bucket.take(-Double(tokens))
            return usage.bucket.delay
        }
    }
}
