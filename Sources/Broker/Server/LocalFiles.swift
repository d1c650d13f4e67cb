internal import Glibc
internal import MillraceBase

/// File operations that report a failure as a `CommandError`.
package enum LocalFiles {
    /// Makes a directory with its parents.
    package static func makeDirectory(_ path: String) throws(CommandError) {
        guard !SystemFiles.createDirectories(path, mode: 0o777) else { return }
        throw CommandError("cannot create the directory \(path): \(errorText(errno))")
    }

    /// The path without links and dots.
    package static func absolute(_ path: String) throws(CommandError) -> String {
        guard let found = SystemFiles.resolved(path) else {
            throw CommandError("\(path): \(errorText(errno))")
        }
        return found
    }

    /// The sorted names in a directory.
    package static func entries(of directory: String) throws(CommandError) -> [String] {
        guard let names = SystemFiles.names(in: directory) else {
            throw CommandError("\(directory): \(errorText(errno))")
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
        guard SystemFiles.create(temporary, with: text.utf8, mode: isSecret ? 0o600 : 0o666),
            rename(temporary, path) == 0
        else {
            throw CommandError("cannot write \(path): \(errorText(errno))")
        }
    }

    /// Writes a file and keeps its mode.
    package static func replace(_ path: String, with text: String) throws(CommandError) {
        var previous = stat()
        let exists = stat(path, &previous) == 0
        try write(text, to: path, isSecret: exists)
        if exists { chmod(path, previous.st_mode & 0o777) }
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
