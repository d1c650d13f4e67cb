internal import Glibc
internal import MillraceNet

/// The `millrace-sql` executable, which creates and runs the bundles of SQL jobs.
package enum SQLProgram {
    /// Its path, beside the running executable.
    package static func path() throws(PoolError) -> String {
        var buffer = [CChar](repeating: 0, count: Int(PATH_MAX))
        let count = max(readlink("/proc/self/exe", &buffer, buffer.count), 0)
        let own = String(decoding: buffer[..<count].map(UInt8.init(bitPattern:)), as: UTF8.self)
        let path = "\(own[..<(own.lastIndex(of: "/") ?? own.startIndex)])/millrace-sql"
        guard access(path, X_OK) == 0 else {
            throw PoolError(
                "SQL requires \(path): \(NetError.text(of: errno)); install it beside millrace, or "
                    + "build it with swift build -c release --product millrace-sql")
        }
        return path
    }
}
