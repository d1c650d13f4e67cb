internal import Glibc
internal import MillraceBase
internal import MillraceStreams

/// The time zone of this machine, which is the default zone of a JVM.
package enum HostTimeZone {
    /// The zone of `TZ` or /etc/localtime. A zone without a name becomes its current offset.
    package static var name: String {
        let path =
            environmentVariable("TZ")?.trimmingPrefix(":")
            ?? (SystemFiles.target(ofLink: "/etc/localtime") ?? "")[...]
        let name = String(path.firstRange(of: "zoneinfo/").map { path[$0.upperBound...] } ?? path)
        if (try? ZoneRules.named(name)) != nil { return name }
        var now = time(nil)
        var local = tm()
        localtime_r(&now, &local)
        let minutes = abs(local.tm_gmtoff) / 60
        let digits = [minutes / 60, minutes % 60].map { $0.padded(2) }
        let sign = local.tm_gmtoff < 0 ? "-" : "+"
        return minutes == 0 ? "UTC" : sign + digits.joined(separator: ":")
    }
}
