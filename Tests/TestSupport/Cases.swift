import Foundation

/// Divides the seeds or other cases of one test between `make test` and `make test-slow`.
package enum Cases {
    static let isSlowRun = ProcessInfo.processInfo.environment["SLOW_TESTS"] != nil

    /// Returns the first `quick` cases, or the remaining ones in `make test-slow`.
    /// The runner repeats there each test that calls this function.
    package static func divided<Case>(_ all: some Sequence<Case>, quick: Int) -> [Case] {
        isSlowRun ? Array(all.dropFirst(quick)) : Array(all.prefix(quick))
    }
}
