internal import Glibc

/// Converts text between UTF-8 and another character set, whole or in chunks.
package final class TextConverter {
    /// Takes the place of invalid input in decoded text. No UTF-8 text has this byte.
    package static let invalidByte: UInt8 = 0xFF

    private let encoding: TextEncoding
    private let isDecoding: Bool
    /// Nil before the first text, and after a text that had its own byte order.
    private var descriptor: iconv_t?
    /// The start of a character that the next chunk completes.
    private var carried: [UInt8] = []
    private var space: [UInt8] = []
    /// The number of characters that were invalid, or that the target lacks.
    package private(set) var failures = 0

    /// Decodes to UTF-8. A byte order mark becomes U+FEFF.
    package init(from encoding: TextEncoding) {
        self.encoding = encoding
        isDecoding = true
    }

    /// Encodes UTF-8, without a byte order mark. A character that the set lacks becomes `?`.
    package init(to encoding: TextEncoding) {
        self.encoding = encoding
        isDecoding = false
    }

    deinit { close() }

    /// Converts a whole text.
    package func converted(_ text: UnsafeBufferPointer<UInt8>) -> [UInt8] {
        var output: [UInt8] = []
        convert(text, isLast: true, into: &output)
        return output
    }

    /// Appends the whole characters of a chunk. Another text can follow the last chunk.
    package func convert(
        _ chunk: UnsafeBufferPointer<UInt8>, isLast: Bool, into output: inout [UInt8]
    ) {
        if carried.isEmpty {
            carried = Array(convertCharacters(of: chunk, isLast: isLast, into: &output))
        } else {
            carried = (carried + chunk).withUnsafeBufferPointer {
                Array(convertCharacters(of: $0, isLast: isLast, into: &output))
            }
        }
        guard isLast, descriptor != nil else { return }

        _ = call(nil, into: &output)
        if encoding.takesMark, isDecoding { close() }
    }

    /// - Returns: the start of an incomplete character.
    private func convertCharacters(
        of text: UnsafeBufferPointer<UInt8>, isLast: Bool, into output: inout [UInt8]
    ) -> Slice<UnsafeBufferPointer<UInt8>> {
        var rest = text[...]
        if descriptor == nil {
            guard text.count >= encoding.unitBytes || isLast else { return rest }
            open(for: text)
        }

        while !rest.isEmpty {
            let (used, error) = call(UnsafeBufferPointer(rebasing: rest), into: &output)
            rest = rest.dropFirst(used)
            if error == 0 || error == E2BIG { continue }
            if error == EINVAL, !isLast { break }

            failures += 1
            if isDecoding {
                output.append(Self.invalidByte)
                rest = rest.dropFirst(encoding.unitBytes)
            } else {
                _ = [UInt8(ascii: "?")].withUnsafeBufferPointer { call($0, into: &output) }
                rest = rest.dropFirst().drop(while: UTF8.isContinuation)
            }
        }
        return rest
    }

    /// Without a mark, Unicode and Java take the big-endian order, but glibc takes the host's.
    private func open(for text: UnsafeBufferPointer<UInt8>) {
        var name = encoding.systemName
        if encoding.takesMark {
            name += isDecoding && text.starts(with: [0xFF, 0xFE]) ? "LE" : "BE"
        }
        descriptor = isDecoding ? iconv_open("UTF-8", name) : iconv_open(name, "UTF-8")
        // The character set exists, so only memory can be lacking.
        precondition(Int(bitPattern: descriptor) != -1, "iconv cannot open \(name)")
    }

    private func close() {
        if let descriptor { iconv_close(descriptor) }
        descriptor = nil
    }

    /// - Parameter input: Nil ends a text.
    private func call(
        _ input: UnsafeBufferPointer<UInt8>?, into output: inout [UInt8]
    ) -> (used: Int, error: Int32) {
        let count = input?.count ?? 0
        let wanted = min(4 * count + 16, 64 << 10)
        if space.count < wanted { space = [UInt8](repeating: 0, count: wanted) }

        var source = UnsafeMutableRawPointer(mutating: input?.baseAddress)?
            .assumingMemoryBound(to: CChar.self)
        var left = count
        var free = space.count
        let error = space.withUnsafeMutableBytes { [descriptor] space -> Int32 in
            var target = space.baseAddress?.assumingMemoryBound(to: CChar.self)
            return iconv(descriptor, &source, &left, &target, &free) == -1 ? errno : 0
        }

        let text = space.dropLast(free)
        if isDecoding, encoding.systemName == "SJIS" {
            // glibc reads two ASCII characters as these, which breaks escapes. Java keeps them.
            output += text.replacing("¥".utf8, with: "\\".utf8).replacing("‾".utf8, with: "~".utf8)
        } else {
            output += text
        }
        return (count - left, error)
    }
}
