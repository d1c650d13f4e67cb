internal import MillraceStreams

/// How the option `locale` writes decimals, according to Unicode's CLDR.
struct NumberLocale: Sendable {
    /// A language applies to all regions that are not listed.
    private static let table: [(tags: String, point: Unicode.Scalar, group: String)] = [
        (
            "en he hi ja ko ms th zh es-419 es-br es-bz es-cu es-do es-gt es-hn es-mx es-ni es-pa "
                + "es-pe es-pr es-sv es-us", ".", ","
        ),
        (
            "ca da de el es hr id is it nl pt ro sl sr tr vi en-at en-be en-de en-dk en-nl en-si "
                + "fr-lu fr-ma ms-bn ms-id", ",", "."
        ),
        (
            "bg cs et fi hu lt lv nb no pl ru sk sv uk de-at en-fi en-se en-za es-cr fr-ca pt-ao "
                + "pt-ch pt-cv pt-gq pt-gw pt-lu pt-mo pt-mz pt-pt pt-st pt-tl", ",", "\u{A0}"
        ),
        ("fr", ",", "\u{202F}"), ("de-ch de-li en-ch it-ch", ".", "\u{2019}"),
    ]

    let isEnglish: Bool
    private let point: UInt8
    private let group: [UInt8]

    /// Fails for a language that the table lacks.
    init?(tag: String) {
        let parts = tag.lowercased().split(separator: "-")
        guard let language = parts.first, let region = parts.last else { return nil }

        func row(of tag: Substring) -> Int? {
            Self.table.firstIndex { $0.tags.split(separator: " ").contains(tag) }
        }
        guard let index = row(of: language + "-" + region) ?? row(of: language) else { return nil }
        isEnglish = language == "en"
        point = UInt8(ascii: Self.table[index].point)
        group = Array(Self.table[index].group.utf8)
    }

    /// The number with a decimal point and without groups; nil if it has another locale's marks.
    func plain(_ text: Bytes) -> [UInt8]? {
        let end = text.firstIndex(of: point) ?? text.count
        let whole = Array(text[..<end]).replacing(group, with: [])
        let fraction = text.dropFirst(end + 1)
        guard !(whole + fraction).contains(where: ".,".utf8.contains) else { return nil }
        return end == text.count ? whole : whole + [UInt8(ascii: ".")] + fraction
    }
}
