internal import Glibc

/// Writes certificates and keys through a temporary file, so a reader never sees part of one.
enum PEMFile {
    static func write(_ bytes: [UInt8], to path: String, mode: mode_t) throws(NetError) {
        try stage(bytes, for: path, mode: mode)
        try commit(path)
    }

    static func temporary(for path: String) -> String { "\(path).new" }

    /// Writes and flushes the temporary file.
    static func stage(_ bytes: [UInt8], for path: String, mode: mode_t) throws(NetError) {
        let temporary = temporary(for: path)
        unlink(temporary)
        let descriptor = open(temporary, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, mode)
        guard descriptor >= 0 else {
            let code = errno
            throw .tls("cannot write \(PEMSource.printable(path)): \(NetError.text(of: code))")
        }
        var code: Int32 = fchmod(descriptor, mode) == 0 ? 0 : errno
        var done = 0
        while code == 0, done < bytes.count {
            let count = bytes.withUnsafeBytes {
                Glibc.write(descriptor, $0.baseAddress.map { $0 + done }, bytes.count - done)
            }
            if count > 0 { done += count } else if errno != EINTR { code = errno }
        }
        if code == 0, fsync(descriptor) != 0 { code = errno }
        if close(descriptor) != 0, code == 0 { code = errno }
        guard code == 0 else {
            unlink(temporary)
            throw .tls("cannot write \(path): \(NetError.text(of: code))")
        }
    }

    /// Replaces the file with the staged one.
    static func commit(_ path: String) throws(NetError) {
        guard rename(temporary(for: path), path) != 0 else { return }
        let code = errno
        unlink(temporary(for: path))
        throw .tls("cannot write \(path): \(NetError.text(of: code))")
    }
}
