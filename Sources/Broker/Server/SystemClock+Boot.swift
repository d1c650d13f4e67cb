internal import MillraceBase

extension SystemClock {
    /// The kernel's id of this boot; empty where there is none.
    static func bootID() -> String {
        SystemFiles.lines(of: "/proc/sys/kernel/random/boot_id").joined()
    }
}
