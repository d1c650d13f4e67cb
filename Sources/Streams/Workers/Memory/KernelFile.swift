internal import Glibc

/// The small files of `/proc` and `/sys`.
enum KernelFile {
    /// Returns an empty string if the file cannot be read.
    static func read(_ path: String) -> String {
        let file = open(path, O_RDONLY | O_CLOEXEC)
        guard file >= 0 else { return "" }
        defer { close(file) }

        return String(unsafeUninitializedCapacity: 4096) {
            max(Glibc.read(file, $0.baseAddress, 4096), 0)
        }
    }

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
        read("/proc/\(process)/statm").withCString { text in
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
        let fields = read("/proc/\(process)/stat").utf8.split(separator: UInt8(ascii: ")")).last
        return fields.flatMap { Int32(Substring($0).dropFirst(3).prefix { $0 != " " }) }
    }
}
