import MillraceBase
import MillraceFormats
import Testing

@Suite struct CSVTests {
    private func write(
        _ field: String, _ quoting: CSVWriter.Quoting, guards: Bool = false,
        with writer: CSVWriter = CSVWriter()
    ) -> String {
        var output: [UInt8] = []
        Array(field.utf8).withUnsafeBufferPointer { bytes in
            writer.write(bytes, quoting: quoting, guardsFormulas: guards) { output += $0 }
        }
        return String(decoding: output, as: UTF8.self)
    }

    /// Reads the first row.
    private func read(
        _ row: String, _ framing: CSVReader.Framing, separator: UInt8 = 0x2C, quote: UInt8? = 0x22
    ) throws -> (fields: [String], lines: Int) {
        let reader = CSVReader(separator: separator, quote: quote, framing: framing)
        let bytes = Array(row.utf8)
        let scratch = UnsafeMutablePointer<UInt8>.allocate(capacity: bytes.count)
        defer { scratch.deallocate() }
        return try bytes.withUnsafeBufferPointer { text in
            var (fields, index, lines) = ([String](), -1, 0)
            repeat {
                index += 1
                let field = try reader.field(in: text, at: &index, lines: &lines)
                var content = UnsafeBufferPointer(rebasing: text[field.start..<field.end])
                if field.hasEscapes { content = reader.unescape(content, into: scratch) }
                fields.append(String(decoding: content, as: UTF8.self))
            } while index < text.count && text[index] == separator
            return (fields, lines)
        }
    }

    @Test func randomRowsSurviveARoundTrip() throws {
        var random = SeededGenerator(seed: 1)
        let pieces = ["a", "é", ",", ";", "\"", "'", " ", "\t", "\r", "\n", "="]
        for (separator, quote): (UInt8, UInt8) in [(0x2C, 0x22), (0x3B, 0x27), (0x09, 0x22)] {
            let writer = CSVWriter(separator: separator, quote: quote)
            for _ in 0..<300 {
                let fields = (0..<Int.random(in: 1...4, using: &random)).map { _ in
                    let length = Int.random(in: 0...5, using: &random)
                    return (0..<length).compactMap { _ in pieces.randomElement(using: &random) }
                        .joined()
                }
                for quoting: CSVWriter.Quoting in [.always, .controlCharacters, .whitespace] {
                    let row = fields.map { write($0, quoting, with: writer) }
                        .joined(separator: String(Unicode.Scalar(separator)))
                    let alone = try read(row, .row, separator: separator, quote: quote)
                    let first = try read(row + "\r\nx", .lines, separator: separator, quote: quote)
                    #expect(alone.fields == fields)
                    #expect(first.fields == fields)
                }
            }
        }
    }

    @Test func framingDecidesAboutPaddingAndLineBreaks() throws {
        #expect(try read(" \"a\" ,b\nc", .lines).fields == ["a", "b"])
        #expect(try read(" \"a\" ,b\nc", .row).fields == [" \"a\" ", "b\nc"])
        #expect(try read("\"a\r\nb\rc\n\"", .lines).lines == 3)
        #expect(try read("\"a,b\"", .row, quote: nil).fields == ["\"a", "b\""])
    }

    @Test func reportsInvalidQuoting() {
        #expect(throws: CSVError.unclosedQuote) { try read("a,\"b\"\"", .row) }
        #expect(throws: CSVError.textAfterQuote) { try read("\"a\" ,b", .row) }
        #expect(throws: CSVError.textAfterQuote) { try read("\"a\" b", .lines) }
    }

    @Test func quotesOnlyWhatTheOptionRequires() {
        let fields = ["a", "", " a", "a\tb"]
        #expect(fields.map { write($0, .whitespace) } == ["a", "\"\"", "\" a\"", "a\tb"])
        #expect(fields.map { write($0, .controlCharacters) } == ["a", "", " a", "\"a\tb\""])
    }

    @Test func guardsAgainstFormulas() {
        let others = [" =1", "\n1", "\u{FF1D}1"]
        for field in ["=1", "+1", "-1", "@a", "\ta", "\r\n", "=\u{301}"] + others {
            #expect(write(field, .whitespace, guards: true) == "\"'" + field + "\"")
        }
        #expect(write("a=1", .whitespace, guards: true) == "\"a=1\"")
    }
}
