import MillraceBase
import Testing

@Suite struct JSONTreeTests {
    private func parse(_ text: String) -> JSONTree? { JSONTree(ArraySlice(text.utf8), depthMax: 4) }

    @Test func readsEveryKindAndKeepsItsBytes() throws {
        let text = #"{"b":[1.50,true,false,null,{}],"\u0061":"\n\ud83d\ude00\/","":[]}"#
        let tree = try #require(parse(text))
        #expect(tree["a"]?.text == "\n😀/")
        #expect(tree["b"]?.elements?.first?.double == 1.5)
        #expect(tree["c"] == nil)
        #expect(tree.bytes == Array(text.utf8))
        #expect(parse(" [ 1 ,\t{ \"a\" :\r\n2 } ] ")?.bytes == Array(#"[1,{"a":2}]"#.utf8))
    }

    @Test func integersAreExact() {
        for value: Int64 in [.min, .max, 9_007_199_254_740_993] {
            #expect(parse("\(value)")?.integer == value)
        }
        for text in ["9223372036854775808", "1.0", "1e2", "\"1\""] {
            #expect(parse(text) != nil && parse(text)?.integer == nil)
        }
    }

    @Test(arguments: [
        "", " ", "1 2", "{}x", "[1,]", "[,1]", "[1 2]", "[}", "{a:1}", #"{"a"}"#, #"{"a":1,}"#,
        "tru", "nulll", "-", "1e", "1-2", "0x10", "NaN", "-Infinity", "\"\n\"", #""\x""#,
        #""\u12""#, #""\u+123""#, #""\ud800""#, #""\udc00""#, #""\ud800\u0041""#,
        #"{"a":1,"\u0061":2}"#, "[[[[1]]]]",
    ])
    func rejectsMalformedText(text: String) { #expect(parse(text) == nil) }

    @Test func rejectsTruncatedTextAndInvalidUTF8() {
        let bytes = Array(#"{"a":[-1,true,"\ud83d\ude00é"]}"#.utf8)
        for end in bytes.indices { #expect(JSONTree(bytes[..<end], depthMax: 4) == nil) }
        #expect(JSONTree([0x22, 0xFF, 0x22], depthMax: 4) == nil)
    }

    @Test func limitsTheDepth() {
        #expect(parse("[[[1]]]") != nil)
        #expect(parse(String(repeating: "[", count: 100_000)) == nil)
    }

    @Test func comparesNamesAsBytes() {
        let tree = parse("{\"\u{E9}\":1,\"e\u{301}\":2}")
        #expect(tree?["e\u{301}"]?.integer == 2)
    }

    @Test func optionsAllowDuplicateNamesAndNonFiniteNumbers() {
        let bytes = ArraySlice(#"{"a":-Infinity,"a":NaN}"#.utf8)
        let tree = JSONTree(bytes, depthMax: 2, allowsDuplicateNames: true, allowsNonFinite: true)
        #expect(tree?["a"]?.double == -.infinity)
        #expect(tree?.bytes == Array(bytes))
    }
}
