internal import Glibc

/// A declared character set, which `iconv(3)` converts.
package struct TextEncoding: Hashable, Sendable {
    package static let utf8 = TextEncoding(name: "UTF-8", systemName: "UTF-8")
    /// How a message says which names exist.
    package static let examples = "a name from `iconv -l`, such as windows-1252, UTF-16 or GBK"

    /// Java's names that glibc lacks, in upper case and without `-` and `_`.
    private static let aliases = [
        "MS949": "CP949", "XWINDOWS949": "CP949", "MS950": "CP950", "XWINDOWS950": "CP950",
        "MACROMAN": "MACINTOSH", "XMACROMAN": "MACINTOSH", "SHIFTJIS": "SJIS", "MSKANJI": "SJIS",
        "UTF8": "UTF-8", "UTF8SIG": "UTF-8",
    ]

    /// As the user has written it.
    package let name: String
    /// As `iconv_open` takes it.
    let systemName: String

    private init(name: String, systemName: String) {
        self.name = name
        self.systemName = systemName
    }

    /// Ignores letter case, `-` and `_`. Fails if the system lacks the character set.
    package init?(name: String) {
        let spelled = name.uppercased()
        let bare = spelled.filter { $0 != "-" && $0 != "_" }
        // Without a name, iconv takes the locale's. A slash would start its options.
        guard !bare.isEmpty, bare.allSatisfy({ $0.isLetter || $0.isNumber || $0 == "." }) else {
            return nil
        }

        let candidates = [
            Self.aliases[bare] ?? bare, spelled, spelled.replacing("_", with: "-"),
            bare.replacing("WINDOWS", with: "CP"),
        ]
        guard let known = candidates.first(where: Self.exists) else { return nil }
        self.init(name: name, systemName: known)
    }

    private static func exists(_ systemName: String) -> Bool {
        guard systemName != "UTF-8" else { return true }

        let descriptor = iconv_open("UTF-8", systemName)
        guard Int(bitPattern: descriptor) != -1 else { return false }
        iconv_close(descriptor)
        return true
    }

    package var isUTF8: Bool { systemName == "UTF-8" }

    /// Whether each byte is one character, and ASCII stays as it is. Records can then be found
    /// before they are converted.
    package var isSingleByte: Bool {
        guard !isUTF8 else { return false }

        let converter = TextConverter(from: self)
        return (UInt8.min...UInt8.max).allSatisfy { byte in
            var text: [UInt8] = []
            [byte].withUnsafeBufferPointer { converter.convert($0, isLast: false, into: &text) }
            return byte < 0x80 ? text == [byte] : !text.isEmpty
        }
    }

    /// The bytes that start a written text. As in Java, only UTF-16 has them.
    package var byteOrderMark: [UInt8] { systemName == "UTF16" ? [0xFE, 0xFF] : [] }

    /// The bytes of a code unit.
    var unitBytes: Int {
        systemName.hasPrefix("UTF16") ? 2 : systemName.hasPrefix("UTF32") ? 4 : 1
    }

    /// Whether the name leaves the order of a unit's bytes to the byte order mark.
    package var takesMark: Bool { systemName == "UTF16" || systemName == "UTF32" }

    /// The character set that a message advises if a text plainly has units of another size or
    /// order than this one. The text is never read with it.
    package func advice(forHead head: some Collection<UInt8>) -> String? {
        let start = Array(head.prefix(4))
        let zeros = start.map { $0 == 0 }
        if zeros == [false, true, false, true], isUTF8 || isSingleByte || systemName == "UTF16" {
            return "UTF-16LE"
        }
        guard isUTF8 || isSingleByte else { return nil }

        if start == [0xFF, 0xFE, 0, 0] || start == [0, 0, 0xFE, 0xFF] { return "UTF-32" }
        if start.starts(with: [0xFF, 0xFE]) || start.starts(with: [0xFE, 0xFF]) {
            return "UTF-16"
        }
        return zeros == [true, false, true, false] ? "UTF-16BE" : nil
    }
}
