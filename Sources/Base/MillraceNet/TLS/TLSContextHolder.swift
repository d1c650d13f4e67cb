internal import CMillrace
internal import Glibc
package import MillraceBase
internal import Synchronization

/// The TLS context for new connections, exchanged when its files change. Any thread.
package final class TLSContextHolder: Sendable {
    /// What a look at the files found.
    package enum Reload: Sendable, Equatable {
        case unchanged
        /// New connections have the new certificates.
        case reloaded
        /// The old context stays; told once for each change of the files.
        case failed(NetError)
    }

    private struct Stamp: Equatable {
        var device: UInt
        var inode: UInt
        var size: Int
        var modified: Instant
        /// Owner and mode count as well: a file that could not be read may have been mended so.
        var changed: Instant
    }

    /// Files that could not be taken up, which has been told.
    private struct Failure {
        var stamps: [Stamp?]
        /// When they are tried again: a certificate may only begin to be valid.
        var nextTry: Instant
    }

    private struct State {
        var settings: TLSSettings
        var context: TLSContext
        var loaded: [Stamp?]
        /// What the files looked like when last looked at: a change must stand for one interval, so
        /// that a certificate and its key, written one after the other, are taken up together.
        var seen: [Stamp?]
        var failed: Failure?
        var reloads = 0
        var handledRequests = TLSContextHolder.reloadRequests.load(ordering: .relaxed)
    }

    private static let retryInterval = Duration.seconds(60)
    private static let reloadRequests = Atomic<Int>(0)

    private let role: TLSContext.Role
    private let state: Mutex<State>
    private let lastLook = Atomic<Int64>(0)

    package init(_ settings: TLSSettings, role: TLSContext.Role) throws(NetError) {
        self.role = role
        // Stamps first: a change during the load is then seen as one.
        let stamps = Self.stamps(of: settings)
        let context = try TLSContext(settings, role: role)
        state = Mutex(State(settings: settings, context: context, loaded: stamps, seen: stamps))
    }

    /// Gives new connections a context of other settings; on a failure the old one stays. What our
    /// certificate must stand for and whom the listener is for do not change.
    /// - Returns: whether the settings are others than before.
    package func replace(_ changed: TLSSettings) throws(NetError) -> Bool {
        let old = state.withLock { $0.settings }
        var settings = changed
        (settings.ownNames, settings.isForServers) = (old.ownNames, old.isForServers)
        guard settings != old else { return false }
        let stamps = Self.stamps(of: settings)
        let context = try successor(settings)
        state.withLock { state in
            (state.settings, state.context) = (settings, context)
            (state.loaded, state.seen, state.failed) = (stamps, stamps, nil)
        }
        return true
    }

    /// Makes the next check of every holder in this process load its files, changed or not.
    package static func requestReload() { reloadRequests.add(1, ordering: .relaxed) }

    /// What new connections use.
    package var current: TLSContext { state.withLock { $0.context } }

    /// How often new files were taken up.
    package var reloads: Int { state.withLock { $0.reloads } }

    /// The earliest expiry in the current certificate chain, in seconds since 1970, for metrics.
    package var certificateExpiry: Int64? { current.chain?.expiry }

    /// Logs why some peers may reject the current chain, if there is a sign of that.
    package func warnAboutChain(of listener: String, _ log: Log) {
        guard let warning = current.chain?.warning else { return }
        log.warn(warning, code: "net.certificate.chain", ["listener": .text(listener)])
    }

    /// Whether a second has gone since the last look, by any loop; if so, the caller looks.
    func isLookDue(atNanoseconds now: Int64) -> Bool {
        let last = lastLook.load(ordering: .relaxed)
        guard now - last >= 1_000_000_000 else { return false }
        return lastLook.compareExchange(expected: last, desired: now, ordering: .relaxed).exchanged
    }

    /// Looks whether the files have changed and takes them up if they look as at the last call.
    /// Listeners do this once a second.
    package func reloadIfChanged() -> Reload { reloadIfChanged(at: SystemClock.instant()) }

    /// Loads changed files at once, for a client that is about to connect. If they cannot be
    /// loaded, for example because only one of two is written, the previous ones stay in use.
    package func reloadBeforeConnecting() {
        // The first call only records a change.
        for _ in 0..<2 { _ = reloadIfChanged() }
    }

    /// - Parameter now: by the monotonic clock.
    package func reloadIfChanged(at now: Instant) -> Reload {
        let settings = state.withLock { $0.settings }
        let stamps = Self.stamps(of: settings)
        let (isDue, isTold) = state.withLock { state in
            defer { state.seen = stamps }
            let requests = Self.reloadRequests.load(ordering: .relaxed)
            defer { state.handledRequests = requests }
            if requests != state.handledRequests, Self.isRereadable(settings, state.loaded) {
                return (true, false)
            }
            let stands = stamps == state.seen && stamps != state.loaded
            guard let failed = state.failed, failed.stamps == stamps else { return (stands, false) }
            return (stands && now >= failed.nextTry, true)
        }
        guard isDue else { return .unchanged }
        do {
            let context = try successor(settings)
            state.withLock { state in
                // Meanwhile others may have been set.
                guard state.settings == settings else { return }
                state.context = context
                state.loaded = stamps
                state.failed = nil
                state.reloads += 1
            }
            return .reloaded
        } catch {
            let failure = Failure(stamps: stamps, nextTry: now + Self.retryInterval)
            state.withLock { $0.failed = failure }
            return isTold ? .unchanged : .failed(error)
        }
    }

    /// A context that can replace the current one.
    private func successor(_ settings: TLSSettings) throws(NetError) -> TLSContext {
        let context = try TLSContext(settings, role: role)
        if let previous = current.chain { try context.chain?.requireIntermediate(of: previous) }
        return context
    }

    /// Whether all sources that were loaded from paths are regular files.
    private static func isRereadable(_ settings: TLSSettings, _ loaded: [Stamp?]) -> Bool {
        zip([settings.certificateChain, settings.key, settings.trusted], loaded).allSatisfy {
            if case .file = $0 { $1 != nil } else { true }
        }
    }

    private static func stamps(of settings: TLSSettings) -> [Stamp?] {
        [settings.certificateChain, settings.key, settings.trusted].map { source in
            guard case .file(let path) = source else { return nil }
            var status = stat()
            // A pipe can be read only once.
            guard stat(path, &status) == 0, status.st_mode & S_IFMT == S_IFREG else { return nil }
            return Stamp(
                device: UInt(status.st_dev), inode: UInt(status.st_ino),
                size: Int(status.st_size), modified: instant(status.st_mtim),
                changed: instant(status.st_ctim))
        }
    }

    private static func instant(_ time: timespec) -> Instant {
        Instant(nanoseconds: Int64(time.tv_sec) &* 1_000_000_000 &+ Int64(time.tv_nsec))
    }
}
