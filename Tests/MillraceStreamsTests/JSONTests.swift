import Foundation
import MillraceBase
import MillraceStreams
import TestSupport
import Testing

/// The JSON of topics and states beside Foundation's.
struct JSONTests {
    enum Suit: String, Codable, CaseIterable { case clubs, hearts, spades }

    indirect enum Tree: Codable, Equatable {
        case empty
        case leaf(Double)
        case pair(Tree, right: Tree)
        case list([Tree])
    }

    struct Numbers: Codable, Equatable {
        var int: [Int]
        var int8: Int8
        var int16: Int16
        var int32: Int32
        var int64: Int64
        var uint: UInt
        var uint8: UInt8
        var uint16: UInt16
        var uint32: UInt32
        var uint64: UInt64
        var float: Float
        var double: Double?
    }

    struct Sample: Codable, Equatable {
        var text: String
        var texts: [String?]
        var isSet: Bool
        var suit: Suit?
        var numbers: Numbers
        var byName: [String: Double]
        var byNumber: [Int: [Bool]]
        var bySuit: [Suit: String]
        var names: Set<String>
        var tree: Tree
        var parts: [Sample]
    }

    /// Makes random values, the odd ones among them.
    struct Maker {
        var random: SeededGenerator

        mutating func below(_ limit: Int) -> Int { Int.random(in: 0..<limit, using: &random) }

        mutating func list<Element>(_ make: (inout Maker) -> Element) -> [Element] {
            let count = below(4)
            return (0..<count).map { _ in make(&self) }
        }

        mutating func integer<I: FixedWidthInteger>() -> I {
            switch below(4) {
            case 0: .min
            case 1: .max
            default: I(truncatingIfNeeded: random.next()) >> below(I.bitWidth)
            }
        }

        mutating func double() -> Double {
            let odd = [
                0, -0.0, 0.1, 1e15, 1e16, 1e22, 1e23, .leastNonzeroMagnitude,
                2.2250738585072014e-308,
                1.7976931348623157e308, 9_007_199_254_740_992, -123_456_789.012345,
            ]
            let any = Double(bitPattern: random.next())
            return switch below(4) {
            case 0: odd[below(odd.count)]
            case 1: Double(below(1_000_000)) / 1000
            case 2: Double(integer() as Int64)
            default: any.isFinite ? any : -1
            }
        }

        mutating func text() -> String {
            let pieces = [
                "a", "\"", "\\", "/", "\0", "\u{8}", "\t", "\n", "\u{C}", "\r", "\u{1F}", "\u{7F}",
                "é", "\u{301}", "\u{2028}", "\u{FFFF}", "😀", "\u{10FFFF}", "\\u0041",
                "more than eight",
            ]
            return list { _ in }.map { pieces[below(pieces.count)] }.joined()
        }

        mutating func tree(_ depth: Int) -> Tree {
            switch below(depth > 0 ? 4 : 2) {
            case 0: .empty
            case 1: .leaf(double())
            case 2: .pair(tree(depth - 1), right: tree(depth - 1))
            default: .list(list { $0.tree(depth - 1) })
            }
        }

        mutating func suit() -> Suit { Suit.allCases[below(3)] }

        mutating func numbers() -> Numbers {
            let float = Float(bitPattern: UInt32(truncatingIfNeeded: random.next()))
            return Numbers(
                int: list { $0.integer() }, int8: integer(), int16: integer(), int32: integer(),
                int64: integer(), uint: integer(), uint8: integer(), uint16: integer(),
                uint32: integer(), uint64: integer(), float: float.isFinite ? float : 0.1,
                double: below(3) == 0 ? nil : double())
        }

        mutating func sample(_ depth: Int = 2) -> Sample {
            Sample(
                text: text(), texts: list { $0.below(3) == 0 ? nil : $0.text() },
                isSet: below(2) == 0, suit: below(3) == 0 ? nil : suit(), numbers: numbers(),
                byName: Dictionary(list { ($0.text(), $0.double()) }) { $1 },
                byNumber: Dictionary(list { ($0.integer(), $0.list { $0.below(2) == 0 }) }) { $1 },
                bySuit: Dictionary(list { ($0.suit(), $0.text()) }) { $1 },
                names: Set(list { $0.text() }), tree: tree(3),
                parts: depth > 0 ? list { $0.sample(depth - 1) } : [])
        }
    }

    let reader = JSONReader()
    let writer = JSONWriter()

    func write(_ value: some Encodable) throws -> [UInt8] {
        writer.reset()
        try writer.encode(value)
        return writer.withBytes { Array($0) }
    }

    func read<Value: Decodable>(_ text: [UInt8]) throws -> Value {
        try text.withUnsafeBufferPointer { try reader.read(Value.self, from: $0) }
    }

    @Test(arguments: 1...8) func whatIsWrittenIsReadHereAndByFoundation(seed: UInt64) throws {
        var maker = Maker(random: SeededGenerator(seed: seed))
        for _ in 0..<100 {
            let value = maker.sample()
            let text = try write(value)
            let copy: Sample = try read(text)
            let theirs = try JSONDecoder().decode(Sample.self, from: Data(text))
            let ofTheirs: Sample = try read(Array(JSONEncoder().encode(value)))
            #expect(copy == value && theirs == value && ofTheirs == value)
            // Equal values have equal texts, in whatever order a set hands out its elements.
            let again = try write(copy)
            #expect(again == text)
        }
    }

    /// All of its fields are needed: nothing of its text is passed over unread.
    struct Row: Codable, Equatable {
        var text: String
        var number: Double
        var isSet: Bool
        var list: [Double?]
        var names: [String: String]
        var rows: [Row]
    }

    static let row = #"""
        {"text": "a\u00e9\n\ud83d\ude00 é, more than eight", "number": -12.5e-7, "isSet": true,
        "list": [1, null, 0.25, 12345678901234567890, 1E+22],
        "names": {"abcd": "x\\\"", "efgh": "\/"}, "rows": [
        {"text": "", "number": 0, "isSet": false, "list": [], "names": {}, "rows": []}]}
        """#

    /// Puts a byte in or over another, or takes away one or all that follow.
    func damage(_ text: inout [UInt8], _ random: inout SeededGenerator) {
        let bytes =
            Array("{}[]\",:\\/u0189aeE+-.tfnl \n\t\0\u{1F}\u{7F}é".utf8) + [0x80, 0xED, 0xF0]
        let byte = bytes[Int.random(in: 0..<bytes.count, using: &random)]
        let place = Int.random(in: 0...text.count, using: &random)
        let next = min(place + 1, text.count)
        switch Int.random(in: 0..<16, using: &random) {
        case 0: text.removeSubrange(place...)
        case 1...5: text.insert(byte, at: place)
        case 6...10: text.replaceSubrange(place..<next, with: [byte])
        default: text.removeSubrange(place..<next)
        }
    }

    @Test(arguments: Cases.divided(1...3 as ClosedRange<UInt64>, quick: 1))
    func damagedTextsAreJudgedAsByFoundation(seed: UInt64) {
        var random = SeededGenerator(seed: seed)
        let decoder = JSONDecoder()
        var accepted = 0
        for _ in 0..<12_500 {
            var text = Array(Self.row.utf8)
            for _ in 0..<Int.random(in: 1...3, using: &random) { damage(&text, &random) }
            let ours = try? read(text) as Row
            // No JSON has a zero byte, but Foundation may take it for a sign of UTF-16.
            let isAsked = !text.contains(0)
            let theirs = isAsked ? try? decoder.decode(Row.self, from: Data(text)) : nil
            if ours != nil { accepted += 1 }
            guard ours != theirs else { continue }
            // Foundation passes over a last comma, which RFC 8259 does not allow, and refuses
            // numbers that are nearly 0; here they are 0.
            let string = String(decoding: text, as: UTF8.self)
            #expect(string.contains(#/,\s*[\]}]|[eE]-\d{3}/#), "\(string)")
        }
        #expect(accepted > 500)
    }

    @Test func theFirstFieldOfANameCounts() throws {
        var random = SeededGenerator(seed: 1)
        for count in 0..<300 {
            let names = Int.random(in: 1...300, using: &random)
            let fields = (0..<count).map { value in
                let name = Int.random(in: 0..<names, using: &random)
                return (name % 2 == 0 ? "\(name)" : "a long name, number \(name) of many", value)
            }
            let text = fields.map { #""\#($0)":\#($1)"# }.joined(separator: ",")
            let found: [String: Int] = try read(Array("{\(text)}".utf8))
            #expect(found == Dictionary(fields) { first, _ in first })
        }
    }

    /// An array in an array in an array.
    struct Nest: Codable, Equatable {
        var parts: [Nest] = []

        init(depth: Int) { if depth > 1 { parts = [Nest(depth: depth - 1)] } }
        init(from decoder: any Decoder) throws {
            parts = try decoder.singleValueContainer().decode([Nest].self)
        }
        func encode(to encoder: any Encoder) throws {
            var container = encoder.singleValueContainer()
            try container.encode(parts)
        }
    }

    @Test func whatIsTooDeepIsNeitherWrittenNorRead() throws {
        func text(_ depth: Int) -> [UInt8] {
            Array(repeating: UInt8(ascii: "["), count: depth)
                + Array(repeating: UInt8(ascii: "]"), count: depth)
        }
        let deepest = Nest(depth: 512)
        let (written, copy): ([UInt8], Nest) = (try write(deepest), try read(text(512)))
        #expect(written == text(512) && copy == deepest)
        #expect(throws: JSONError.self) { try write(Nest(depth: 513)) }
        for depth in [513, 1_000_000] {
            #expect(throws: JSONError.self) { try read(text(depth)) as Nest }
        }
    }

    @Test func integersAreExactOrRefused() throws {
        let zeros = String(repeating: "0", count: 400)
        let texts: [(String, Int?)] = [
            ("120e-1", 12), ("-0", 0), ("-9223372036854775808.0", .min), ("1\(zeros)e-400", 1),
            ("0e99999999999999999999", 0), ("1e99999999999999999999", nil),
            ("1e-99999999999999999999", nil), ("9223372036854775808", nil), ("1.5", nil),
            ("007", nil), ("-", nil),
        ]
        for (text, number) in texts {
            let found = try? read(Array(text.utf8)) as Int
            #expect(found == number, "\(text)")
        }
        // Foundation's coders need not know these.
        let (signed, unsigned): ([Int128], [UInt128]) = ([.min, -1, .max], [0, .max])
        let copies: ([Int128], [UInt128]) = (try read(write(signed)), try read(write(unsigned)))
        #expect(copies == (signed, unsigned))
    }

    /// Its own field stands beside those of a dictionary.
    struct Open: Encodable {
        var label: Int
        var others: [String: Int]

        enum CodingKeys: CodingKey { case label }
        func encode(to encoder: any Encoder) throws {
            try others.encode(to: encoder)
            var fields = encoder.container(keyedBy: CodingKeys.self)
            try fields.encode(label, forKey: .label)
        }
    }

    @Test func aDictionarysFieldsMayStandBesideOthers() throws {
        let text = try write(Open(label: 1, others: ["z": 2, "a": 3]))
        #expect(String(decoding: text, as: UTF8.self) == #"{"a":3,"label":1,"z":2}"#)
    }

    @Test func aWriterBeginsAtTheTop() throws {
        // Each takes over the memory that a part of the last one's text has left.
        var writers: [JSONWriter] = []
        for _ in 0..<600 {
            let writer = JSONWriter()
            try writer.encode(Tree.leaf(1))
            writers.append(writer)
        }
    }
}
