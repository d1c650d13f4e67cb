internal import Glibc
internal import MillraceNet

/// File operations that report a failure as a `CommandError`.
package enum LocalFiles {
    /// Makes a directory with its parents.
    package static func makeDirectory(_ path: String) throws(CommandError) {
        var partial = path.hasPrefix("/") ? "/" : ""
        for part in path.split(separator: "/") {
            partial += (partial.isEmpty || partial.hasSuffix("/") ? "" : "/") + part
            guard mkdir(partial, 0o777) != 0, errno != EEXIST else { continue }
            throw CommandError(
                "cannot create the directory \(partial): \(NetError.text(of: errno))")
        }
    }

    /// The path without links and dots.
    package static func absolute(_ path: String) throws(CommandError) -> String {
        guard let found = realpath(path, nil) else {
            throw CommandError("\(path): \(NetError.text(of: errno))")
        }
        defer { free(found) }
        return String(cString: found)
    }

    /// One name in the directory, nil if there is none.
    package static func firstEntry(of directory: String) throws(CommandError) -> String? {
        try entries(of: directory).first
    }

    /// The sorted names in a directory.
    package static func entries(of directory: String) throws(CommandError) -> [String] {
        guard let stream = opendir(directory) else {
            throw CommandError("\(directory): \(NetError.text(of: errno))")
        }
        defer { closedir(stream) }
        var names: [String] = []
        while let entry = readdir(stream) {
            let name = withUnsafeBytes(of: &entry.pointee.d_name) { bytes in
                String(decoding: bytes.prefix { $0 != 0 }, as: UTF8.self)
            }
            if name != ".", name != ".." { names.append(name) }
        }
        return names.sorted()
    }

    /// Writes a file through a temporary one, so that nobody reads a half.
    /// - Parameter isSecret: whether only the owner can read the file.
    package static func write(
        _ text: String, to path: String, isSecret: Bool = false
    ) throws(CommandError) {
        let temporary = "\(path).new"
        // A leftover file would keep its mode.
        unlink(temporary)
        let descriptor = open(
            temporary, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, isSecret ? 0o600 : 0o666)
        guard descriptor >= 0, let file = fdopen(descriptor, "w") else {
            throw CommandError("cannot write \(path): \(NetError.text(of: errno))")
        }
        let bytes = Array(text.utf8)
        let count = fwrite(bytes, 1, bytes.count, file)
        guard fclose(file) == 0, count == bytes.count, rename(temporary, path) == 0 else {
            throw CommandError("cannot write \(path): \(NetError.text(of: errno))")
        }
    }

    /// Writes a file and keeps its mode.
    package static func replace(_ path: String, with text: String) throws(CommandError) {
        var previous = stat()
        let exists = stat(path, &previous) == 0
        try write(text, to: path, isSecret: exists)
        if exists { chmod(path, previous.st_mode & 0o777) }
    }

    /// The file's text; nil if it is not there.
    package static func text(of path: String, max: Int = 1 << 20) -> String? {
        guard let file = fopen(path, "re") else { return nil }
        defer { fclose(file) }
        var bytes: [UInt8] = []
        var chunk = [UInt8](repeating: 0, count: 16384)
        while bytes.count < max {
            let count = fread(&chunk, 1, chunk.count, file)
            guard count > 0 else { break }
            bytes += chunk[..<count]
        }
        return String(decoding: bytes, as: UTF8.self)
    }

    /// The last line of a file that is not empty.
    package static func lastLine(of path: String) -> String? {
        guard let file = fopen(path, "re") else { return nil }
        defer { fclose(file) }
        if fseek(file, -4096, SEEK_END) != 0 { rewind(file) }
        var bytes = [UInt8](repeating: 0, count: 4096)
        let count = fread(&bytes, 1, bytes.count, file)
        let text = String(decoding: bytes[..<count], as: UTF8.self)
        return text.split(separator: "\n").last.map(String.init)
    }
}
