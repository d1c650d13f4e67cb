import Foundation
import MillraceBase
import Testing

struct PlainTextTests {
    @Test func digitsAreWrittenAsPrintfWritesThem() {
        for number in [0, 7, 255, 12_345, 1 << 40] {
            #expect(number.padded(5) == String(format: "%05ld", number))
            #expect(number.padded(4, radix: 16) == String(format: "%04lx", number))
        }
        #expect(Int128(-5).decimalText(scale: 2) == "-0.05")
        #expect(Int128(1200).decimalText(scale: 0) == "1200")
    }

    @Test func hexadecimalTextIsReadBack() {
        let bytes = Array(UInt8.min ... .max)
        #expect(bytes.hexText == bytes.map { String(format: "%02x", $0) }.joined())
        #expect([UInt8](hexText: bytes.hexText.uppercased()) == bytes)
        for text in ["0", "0g", "é0"] { #expect([UInt8](hexText: text) == nil) }
    }

    @Test func aUuidIsWrittenAsFoundationWritesIt() {
        let text = Uuid.random().standardText
        #expect(UUID(uuidString: text)?.uuidString.lowercased() == text)
        #expect(Array(text)[14] == "4")
    }

    @Test func foundationReadsAJSONLiteral() throws {
        let text = String(String.UnicodeScalarView((0..<0x2100).compactMap(Unicode.Scalar.init)))
        #expect(try JSONDecoder().decode(String.self, from: Data(text.jsonLiteral.utf8)) == text)
        #expect(!text.jsonLiteral.unicodeScalars.contains { $0.isUnsafeForDisplay })
    }

    @Test func editsAreCounted() {
        #expect(editDistance("kitten", "sitting") == 3)
        #expect(editDistance("", "añb") == 3 && editDistance("añb", "") == 3)
        #expect(editDistance("topic", "tpoic") == 2)
        #expect(editDistance("topic", "tpoic", countsSwaps: true) == 1)
    }
}
