internal import Glibc
internal import MillraceNet

/// Why a file could not be read.
struct FileError: Error {
    let cause: String
}

/// Reads a file, or its first `bytesMax` bytes.
func readFile(_ path: String, bytesMax: Int) throws(FileError) -> [UInt8] {
    guard let file = fopen(path, "re") else { throw FileError(cause: NetError.text(of: errno)) }
    defer { fclose(file) }
    let bytes = [UInt8](unsafeUninitializedCapacity: bytesMax) { buffer, count in
        count = Int(fread(buffer.baseAddress, 1, bytesMax, file))
    }
    guard ferror(file) == 0 else { throw FileError(cause: NetError.text(of: errno)) }
    return bytes
}
