internal import MillraceNet
package import Operations

/// The password of `--password-file`. Only its digest is kept.
package struct Password: Sendable {
    private static let bytesMax = 1024
    private let digest: [UInt8]

    package init(file path: String) throws(OperationError) {
        let contents: [UInt8]
        do throws(FileError) {
            contents = try readFile(path, bytesMax: 2 * Self.bytesMax)
        } catch {
            throw OperationError("cannot read --password-file \(path): \(error.cause)", .invalid)
        }
        try self.init(fileContents: contents)
    }

    /// Ignores a UTF-8 byte order mark and trailing line breaks. Spaces are significant.
    package init(fileContents: [UInt8]) throws(OperationError) {
        var line = fileContents[...]
        if line.starts(with: [0xEF, 0xBB, 0xBF]) { line.removeFirst(3) }
        while line.last == 0x0A || line.last == 0x0D { line.removeLast() }
        let problem: String? =
            if line.allSatisfy({ $0 == 0x20 || $0 == 0x09 }) {
                "is empty"
            } else if line.count > Self.bytesMax {
                "is longer than \(Self.bytesMax) bytes"
            } else if line.contains(0) || String(validating: line, as: UTF8.self) == nil {
                "is not UTF-8 text"
            } else if line.contains(0x0A) || line.contains(0x0D) {
                "has more than one line"
            } else {
                nil
            }
        if let problem {
            throw OperationError(
                "--password-file \(problem); it must contain one line with the password", .invalid)
        }
        digest = Array(SHA256Digest.of(Array(line)).utf8)
    }

    /// Compares digests in constant time, which reveals neither a prefix nor the length.
    package func matches(_ candidate: String) -> Bool {
        let other = SHA256Digest.of(Array(candidate.utf8)).utf8
        var difference: UInt8 = 0
        for (expected, actual) in zip(digest, other) { difference |= expected ^ actual }
        return difference == 0 && digest.count == other.count
    }
}
