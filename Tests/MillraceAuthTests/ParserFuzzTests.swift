import MillraceAuth
import MillraceBase
import TestSupport
import Testing

/// Mutates valid input. No parser may crash, and no mutation may yield another identity.
@Suite struct ParserFuzzTests {
    private var fixture = LoginFixture()
    private let keys = ScramKeyCache()
    private let keySet: String
    private let token: String

    init() async throws {
        let signer = try await OpenSSLSigner(curve: "P-256")
        try fixture.trust(signer.members)
        keySet = #"{"keys":[{"kid":"\u006b","x5c":[1.5e3,true,null],\#(signer.members)}]}"#
        token = try await signer.token("ES256", claims: BearerLoginTests.claims)
    }

    @Test func mutatedInputIsHandled() throws {
        for seed in 0..<8 { try fuzz(seed) }
    }

    @Test(.soak) func soakMutatedInput() async throws {
        try await Soak.rounds("authentication parsers", from: 1_000) { try fuzz($0) }
    }

    private func fuzz(_ seed: Int) throws {
        var mutator = Mutator(random: SeededGenerator(seed: UInt64(seed)))
        for round in 0..<100 {
            try fuzzServer(round, &mutator, seed: seed)
            fuzzClient(&mutator, seed: seed)
            fuzzTokens(&mutator, seed: seed)
            let (rules, subject, _) = PrincipalMapperTests.cases[round % 14]
            do throws(MappingRuleError) {
                let mapper = try PrincipalMapper(
                    rules: mutator.mutate(rules.bytes).text + ",DEFAULT")
                for name in [subject, mutator.mutate(subject.bytes).text] {
                    _ = mapper.name(for: name)
                }
            } catch { #expect(error.description.hasPrefix("invalid principal"), "seed \(seed)") }
        }
    }

    private func fuzzServer(_ round: Int, _ mutator: inout Mutator, seed: Int) throws {
        // A failed PLAIN login derives two keys, so there are fewer of them.
        let mechanism: SASLMechanism = round % 20 == 0 ? .plain : .scramSHA256
        var isChanged = false
        let outcome = try? fixture.login(mechanism, "user", "pencil", keys: keys) {
            index, message in
            guard index == round % 2 else { return message }
            let mutated = mutator.mutate(message)
            // The proof's last Base64 digit has several spellings.
            isChanged = !mutated.starts(with: message.dropLast(index == 1 ? 2 : 0))
            return mutated
        }
        #expect(!isChanged || outcome?.identity == nil, "seed \(seed)")
        let bearer = try fixture.login(.oauthBearer, "", token) { mutator.mutate($1) }
        #expect(bearer?.identity?.principal.name ?? "ann" == "ann", "seed \(seed)")
    }

    private func fuzzClient(_ mutator: inout Mutator, seed: Int) {
        let login = SASLLogin(mechanism: .scramSHA256, user: "user", secret: "pencil")
        var client = SASLClient(login, keys: keys, nonce: "abc".bytes)
        let messages = [
            "r=abcd,s=AAAA,i=4096", "v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=",
        ]
        #expect(throws: SASLClientError.self, "seed \(seed)") {
            for message in messages { _ = try client.step(mutator.mutate(message.bytes)) }
        }
    }

    private func fuzzTokens(_ mutator: inout Mutator, seed: Int) {
        let count = (try? JSONWebKeySet(json: mutator.mutate(keySet.bytes)))?.count
        #expect(count ?? 1 == 1, "seed \(seed)")
        let original = #"{"alg":"ES256","kid":"k"}"#.bytes
        let header = mutator.mutate(original)
        let forged = url(header) + token.drop { $0 != "." }
        let identity = try? fixture.settings.jwt?.validate(forged.bytes, now: fixture.now)
        #expect((identity != nil) == (header == original), "seed \(seed)")
    }
}

/// Changes, inserts, removes and repeats bytes, with a preference for syntax characters.
private struct Mutator {
    private static let syntax = "\0\u{1},=.\\/\"{}[]()$*?+|^:-09ud ".bytes

    var random: SeededGenerator

    mutating func mutate(_ original: [UInt8]) -> [UInt8] {
        var bytes = original
        for _ in 0..<Int.random(in: 1...3, using: &random) {
            let start = Int.random(in: 0...bytes.count, using: &random)
            let end = min(bytes.count, start + Int.random(in: 0...8, using: &random))
            let special = Self.syntax.randomElement(using: &random) ?? 0
            switch Int.random(in: 0..<6, using: &random) {
            case 0: bytes.insert(special, at: start)
            case 1: bytes.replaceSubrange(start..<end, with: [special])
            case 2: bytes.insert(.random(in: 0...255, using: &random), at: start)
            case 3: bytes.removeSubrange(start..<end)
            case 4: bytes.removeSubrange(start...)
            default:
                let count = Int.random(in: 1...40, using: &random)
                bytes.insert(
                    contentsOf: repeatElement(bytes[start..<end], count: count).joined(), at: start)
            }
        }
        return bytes
    }
}
