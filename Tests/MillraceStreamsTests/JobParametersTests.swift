import MillraceStreams
import Testing

@Suite struct JobParametersTests {
    private enum Side: String, CaseIterable { case left, right }

    private func message(_ body: () throws -> Any) -> String? {
        do {
            _ = try body()
            return nil
        } catch { return "\(error)" }
    }

    @Test func readsTypedValuesAndDefaults() throws {
        let parameters = JobParameters([
            "prefix": "", "count": "-3", "rate": "0.25", "strict": "true", "side": "right",
        ])
        #expect(try parameters.string("prefix", default: "x") == "")
        #expect(try parameters.int("count") == -3)
        #expect(try parameters.double("rate", in: 0...1) == 0.25)
        #expect(try parameters.bool("strict", default: false))
        #expect(try parameters.choice("side", default: Side.left) == .right)
        #expect(try parameters.choice("state", of: ["memory", "disk"], default: "disk") == "disk")
        #expect(try parameters.duration("gap", default: .seconds(5)) == .seconds(5))
        #expect(!parameters.contains("prefix") && parameters.contains("count"))
        try parameters.requireAllRead()
    }

    @Test(arguments: [
        ("0", 0), ("250ms", 250), ("5s", 5000), ("10m", 600_000), ("2h", 7_200_000),
        ("7d", 604_800_000),
    ])
    func readsDurations(text: String, milliseconds: Int) throws {
        #expect(try JobParameters(["gap": text]).duration("gap") == .milliseconds(milliseconds))
    }

    @Test(arguments: ["", "5", "s", "-5s", "1.5h", "5 s", "5w", "36501d", "9223372036854775807h"])
    func rejectsInvalidDurations(text: String) {
        let error = message { try JobParameters(["gap": text]).duration("gap", default: .zero) }
        #expect(error?.hasPrefix("parameter 'gap' must be an integer with the unit") == true)
    }

    @Test func errorsNameTheKey() {
        let parameters = JobParameters(["n": "0", "x": "nan", "side": "up", "typo": "1"])
        #expect(
            message { try parameters.int("n", in: 1...Int.max) }
                == "parameter 'n' must be an integer of at least 1, not '0'")
        #expect(
            message { try parameters.double("x") }
                == "parameter 'x' must be a finite number, not 'nan'")
        #expect(
            message { try parameters.choice("side", as: Side.self) }
                == "parameter 'side' must be one of left, right, not 'up'")
        #expect(
            message { try parameters.string("topic") }
                == "parameter 'topic' is required; pass --param topic=VALUE, where VALUE is text")
        #expect(
            message { try parameters.requireAllRead() }
                == "unknown parameter 'typo'; this job takes n, x, side, topic")
    }
}
