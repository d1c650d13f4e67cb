internal import Glibc
internal import MillraceBase

/// The small files of `/proc` and `/sys`.
enum KernelFile {
    @discardableResult
    static func write(_ text: String, to path: String) -> Bool {
        let file = open(path, O_WRONLY | O_CLOEXEC)
        guard file >= 0 else { return false }
        defer { close(file) }

        return Glibc.write(file, text, text.utf8.count) == text.utf8.count
    }

    /// The private memory that a process has in RAM, without mapped files; 0 if it has exited.
    static func usedBytes(of process: Int32) -> Int {
        // Swift's string functions are slow in this unoptimized module.
        (SystemFiles.text(of: "/proc/\(process)/statm") ?? "").withCString { text in
            var rest = UnsafeMutablePointer<CChar>?(UnsafeMutablePointer(mutating: text))
            func next() -> Int { rest.map { strtol($0, &rest, 10) } ?? 0 }

            _ = next()
            let resident = next()
            let shared = next()
            return (resident - shared) * Int(getpagesize())
        }
    }

    static func parent(of process: Int32) -> Int32? {
        // The name of the program comes in parentheses, and can contain any character.
        let status = SystemFiles.text(of: "/proc/\(process)/stat")
        let fields = status?.utf8.split(separator: UInt8(ascii: ")")).last
        return fields.flatMap { Int32(Substring($0).dropFirst(3).prefix { $0 != " " }) }
    }
}
