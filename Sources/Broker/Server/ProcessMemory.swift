internal import Glibc
internal import MillraceBase

/// What the system says about this process's memory.
package enum ProcessMemory {
    /// Resident bytes by `/proc/self/statm`, or nil where there is none.
    package static func residentBytes() -> Int? {
        let fields = SystemFiles.text(of: "/proc/self/statm")?.split(separator: " ")
        return fields?.dropFirst().first.flatMap { Int($0) }.map { $0 * Int(getpagesize()) }
    }
}
