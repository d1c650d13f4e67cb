/// Parses the backslash escapes in delimiters and format strings.
package enum Escapes {
    /// The bytes of a flag's value. A value that is a single backslash stands for itself.
    package static func bytes(of text: String, flag: String) throws(CLIError) -> [UInt8] {
        guard text != "\\" else { return [0x5C] }
        var bytes: [UInt8] = []
        var rest = text[...]
        while let character = rest.popFirst() {
            if character == "\\" {
                bytes.append(try next(&rest, flag: flag))
            } else {
                bytes += character.utf8
            }
        }
        return bytes
    }

    /// Consumes one escape, whose backslash the caller has already removed.
    static func next(_ rest: inout Substring, flag: String) throws(CLIError) -> UInt8 {
        let octal = rest.prefix(3).prefix { ("0"..."7").contains($0) }
        if !octal.isEmpty {
            guard let byte = UInt8(octal, radix: 8) else {
                throw .usage("\(flag): \\\(octal) is not a byte; use \\0 to \\377")
            }
            rest.removeFirst(octal.count)
            return byte
        }
        switch rest.popFirst() {
        case "n": return 0x0A
        case "r": return 0x0D
        case "t": return 0x09
        case "\\": return 0x5C
        case "x":
            let digits = rest.prefix(2)
            guard digits.count == 2, digits.allSatisfy(\.isHexDigit),
                let byte = UInt8(digits, radix: 16)
            else { throw .usage("\(flag): \\x requires two hexadecimal digits") }
            rest.removeFirst(2)
            return byte
        case let other:
            throw .usage(
                "\(flag): unknown escape \\\(other.map(String.init) ?? ""); "
                    + "use \\n, \\r, \\t, \\0, \\\\, \\xHH or octal \\NNN")
        }
    }
}
