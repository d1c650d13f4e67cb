internal import CMillraceTLS
internal import MillraceBase

/// Spells a distinguished name as Java's `X500Principal.getName()` does, which Kafka uses.
///
/// OpenSSL also follows RFC 2253, but it knows more attribute names, escapes other characters and
/// reverses the attributes of a multi-valued component.
package enum JavaName {
    /// One DER element.
    private struct Element {
        let encoding: ArraySlice<UInt8>
        let content: ArraySlice<UInt8>
    }

    /// Any other attribute is written as its OID, with the value in hexadecimal DER.
    private static let keywords = [
        "2.5.4.3": "CN", "2.5.4.6": "C", "2.5.4.7": "L", "2.5.4.8": "ST", "2.5.4.9": "STREET",
        "2.5.4.10": "O", "2.5.4.11": "OU", "0.9.2342.19200300.100.1.1": "UID",
        "0.9.2342.19200300.100.1.25": "DC",
    ]

    /// - Parameter name: an `X509_NAME`.
    static func text(of name: OpaquePointer?) -> String? {
        var start: UnsafePointer<UInt8>? = nil
        var count: Int = 0
        guard let name, X509_NAME_get0_der(name, &start, &count) == 1 else { return nil }
        return text(der: Array(UnsafeBufferPointer(start: start, count: count)))
    }

    /// Returns nil unless the bytes are a name in DER.
    package static func text(der: [UInt8]) -> String? {
        guard let name = elements(of: der[...])?.first, let components = elements(of: name.content)
        else { return nil }
        var texts: [String] = []
        for component in components.reversed() {
            guard let attributes = elements(of: component.content) else { return nil }
            let parts = attributes.compactMap(attribute)
            guard parts.count == attributes.count else { return nil }
            texts.append(parts.joined(separator: "+"))
        }
        return texts.joined(separator: ",")
    }

    private static func elements(of bytes: ArraySlice<UInt8>) -> [Element]? {
        var rest = bytes
        var found = [Element]()
        while !rest.isEmpty {
            let start = rest.startIndex
            rest.removeFirst()
            guard let first = rest.popFirst() else { return nil }
            var length = Int(first)
            if first >= 0x80 {
                let digits = length - 0x80
                guard (1...3).contains(digits), digits <= rest.count else { return nil }
                length = rest.prefix(digits).reduce(0) { $0 << 8 | Int($1) }
                rest.removeFirst(digits)
            }
            guard length <= rest.count else { return nil }
            let content = rest.prefix(length)
            found.append(Element(encoding: bytes[start..<content.endIndex], content: content))
            rest.removeFirst(length)
        }
        return found
    }

    private static func attribute(_ attribute: Element) -> String? {
        guard let pair = elements(of: attribute.content), pair.count == 2,
            let type = dotted(pair[0].encoding)
        else { return nil }
        if let keyword = keywords[type], let value = string(pair[1]) {
            return "\(keyword)=\(escaped(value))"
        }
        return "\(keywords[type] ?? type)=#\(pair[1].encoding.hexText)"
    }

    private static func dotted(_ oid: ArraySlice<UInt8>) -> String? {
        let object = oid.withUnsafeBufferPointer { bytes in
            var start = bytes.baseAddress
            return d2i_ASN1_OBJECT(nil, &start, bytes.count)
        }
        // A failure must not remain in the error queue of the connection's thread.
        defer { ERR_clear_error() }
        guard let object else { return nil }
        defer { ASN1_OBJECT_free(object) }
        var text = [CChar](repeating: 0, count: oid.count * 4 + 8)
        let count = Int(OBJ_obj2txt(&text, Int32(text.count), object, 1))
        guard count > 0, count < text.count else { return nil }
        return String(decoding: text[..<count].map(UInt8.init(bitPattern:)), as: UTF8.self)
    }

    /// Returns nil for a type that Java does not show as text.
    private static func string(_ value: Element) -> String? {
        let bytes = Array(value.content)
        switch value.encoding.first.map(Int32.init) {
        case V_ASN1_UTF8STRING: return String(decoding: bytes, as: UTF8.self)
        case V_ASN1_PRINTABLESTRING, V_ASN1_T61STRING, V_ASN1_IA5STRING, V_ASN1_GENERALSTRING:
            return String(String.UnicodeScalarView(bytes.map { Unicode.Scalar($0) }))
        case V_ASN1_BMPSTRING:
            let units = stride(from: 1, to: bytes.count, by: 2).map {
                UInt16(bytes[$0 - 1]) << 8 | UInt16(bytes[$0])
            }
            return String(decoding: units, as: UTF16.self)
        default: return nil
        }
    }

    private static func escaped(_ value: String) -> String {
        let scalars = Array(value.unicodeScalars)
        let isVisible = { (scalar: Unicode.Scalar) in scalar != " " && scalar != "\r" }
        let first = scalars.firstIndex(where: isVisible) ?? scalars.count
        let last = scalars.lastIndex(where: isVisible) ?? -1
        var text = ""
        for (index, scalar) in scalars.enumerated() {
            if index < first || index > last || ",=+<>#;\"\\".unicodeScalars.contains(scalar) {
                text += "\\"
            }
            if scalar == "\0" { text += "\\00" } else { text.unicodeScalars.append(scalar) }
        }
        return text
    }
}
