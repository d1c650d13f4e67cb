internal import Glibc
internal import MillraceBase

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
            throw .tls("cannot write \(PEMSource.printable(path)): \(errorText(code))")
        }
        let isWritten =
            fchmod(descriptor, mode) == 0 && SystemFiles.write(bytes, to: descriptor)
            && fsync(descriptor) == 0
        var code = isWritten ? 0 : errno
        if close(descriptor) != 0, code == 0 { code = errno }
        guard code == 0 else {
            unlink(temporary)
            throw .tls("cannot write \(path): \(errorText(code))")
        }
    }

    /// Replaces the file with the staged one.
    static func commit(_ path: String) throws(NetError) {
        guard rename(temporary(for: path), path) != 0 else { return }
        let code = errno
        unlink(temporary(for: path))
        throw .tls("cannot write \(path): \(errorText(code))")
    }
}
