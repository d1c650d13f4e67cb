import Millrace
import Testing

@Suite struct JobArgumentsTests {
    @Test func parametersKeepEqualsSignsAndEmptyValues() throws {
        let arguments = try JobCommand.Arguments([
            "plan", "--param", "url=a?b=c", "--param=prefix=", "--until-end", "--state-dir", "/s",
        ])
        #expect(arguments.parameters == ["url": "a?b=c", "prefix": ""])
        #expect(arguments.values == ["--until-end": "", "--state-dir": "/s"])
    }

    @Test func intervalIsANumberOrAuto() throws {
        func interval(_ words: String...) throws -> Duration? {
            try JobCommand.Arguments(words).fixedInterval()
        }
        #expect(try interval() == nil)
        #expect(try interval("--interval", "auto") == nil)
        #expect(try interval("--interval=100") == .milliseconds(100))
        for text in ["0", "60001", "fast", ""] {
            #expect(throws: JobCommand.Usage.self) { try interval("--interval", text) }
        }
    }

    @Test(arguments: [
        (["--param", "gap"], "--param requires KEY=VALUE"),
        (["--param", "=1"], "--param requires KEY=VALUE"),
        (["--param", "a=1", "--param", "a=2"], "parameter 'a' was given more than once"),
        (["--until-end=false"], "--until-end takes no value"),
        (["--threshold", "5"], "unknown option --threshold; pass job parameters as --param"),
    ])
    func rejectsInvalidArguments(words: [String], message: String) {
        let error = #expect(throws: JobCommand.Usage.self) { try JobCommand.Arguments(words) }
        #expect(error?.description.hasPrefix(message) == true)
    }
}
