import MillraceConnectors
import MillraceStreams
import Testing

/// JSON files that are arrays or are indented.
@Suite struct JSONDocumentSourceTests {
    private struct Event: Codable { var id: Int }

    @Test(arguments: [
        (#"[{"id":1},{"id":2}]"#, ["a:1", "a:1"]),
        ("\u{FEFF}\r\n[\r\n {\"id\":1},\r\n\r\n {\"id\":2}\r\n]\r\n", ["a:3", "a:5"]),
        ("[{\"id\":1}]\n[]\n[{\"id\":2}]\n", ["a:1", "a:3"]),
        ("{\n\"id\":1\n}\n{\n\"id\":2\n}", ["a:1", "a:4"]),
        ("{\"id\":\n1}{\"id\":2}", ["a:1", "a:2"]),
    ])
    func eachObjectIsReadOnceAcrossRestarts(text: String, locations: [String]) {
        let files = FileSourceFixture(.json(of: Event.self))
        files.put("a", text)

        #expect(files.runWithRestarts() == "" && files.locations == locations)
        #expect(
            files.values.map { $0.filter { !$0.isWhitespace } } == [#"{"id":1}"#, #"{"id":2}"#])
    }

    @Test func bracketsInStringsDoNotEndAnObject() {
        let object = #"{"id":1,"note":"]},\"{\\","parts":[{},[]]}"#
        let files = FileSourceFixture(.json(of: Event.self))
        files.put("a", "[\(object),\(object)]")

        #expect(files.run() == "" && files.values == [object, object])
    }

    @Test func anArrayOnOneLineCanExceedTheLimitOfARecord() {
        let object = #"{"id":1,"note":"\#(String(repeating: "x", count: 50_000))"}"#
        let files = FileSourceFixture(.json(of: Event.self))
        files.put("a", "[" + repeatElement(object, count: 100).joined(separator: ",") + "]")

        #expect(files.run() == "" && files.values.count == 100 && files.rejected.isEmpty)
    }

    @Test func aLongObjectStopsTheFileBeforeItsPartsBecomeRows() {
        let parts = String(repeating: "{\"id\":2},\n", count: 120_000)
        let files = FileSourceFixture(.json(of: Event.self))
        files.put("a", "[{\"id\":1},\n{\"rows\":[\n\(parts){}]}]")

        #expect(files.run().hasPrefix("a:2 in /in: the JSON object is longer than the limit"))
        #expect(files.values == [#"{"id":1}"#] && files.rejected.isEmpty)
    }

    @Test(arguments: [#"{"id":1,"#, "{", "[INFO] started"])
    func aMalformedFirstLineDoesNotMakeADocument(line: String) {
        let files = FileSourceFixture(.json(of: Event.self))
        files.put("a", line + "\n{\"id\":2}\n")

        #expect(files.run() == "" && files.values == [line, #"{"id":2}"#])
    }
}
