import MillraceAuth
import Testing

extension LoginFixture {
    /// Trusts a key with the id `k`, for the audience `mr` and the issuer `idp`, at time 1000 s.
    mutating func trust(_ members: String, audiences: [String] = ["mr"]) throws {
        let json = #"{"keys":[{"kty":"oct","k":"AAAA","kid":"h"},{"kid":"k",\#(members)}]}"#
        settings.jwt = JWTValidator(
            keys: try JSONWebKeySet(json: json.bytes), audiences: audiences, issuer: "idp",
            subjectClaim: "sub", clockSkew: .seconds(30))
        now = 1_000_000
    }

    func login(bearer token: String) throws -> SASLOutcome? { try login(.oauthBearer, "", token) }
}

@Suite struct BearerLoginTests {
    static let claims = #"{"sub":"ann","exp":2000,"aud":"mr","iss":"idp"}"#
    private var fixture = LoginFixture()

    @Test(
        arguments: [
            (nil, ["RS256", "RS384", "RS512", "PS256", "PS384", "PS512"]), ("P-256", ["ES256"]),
            ("P-384", ["ES384"]), ("P-521", ["ES512"]),
        ] as [(String?, [String])])
    mutating func verifiesSignaturesOfOpenSSL(curve: String?, algorithms: [String]) async throws {
        let signer = try await OpenSSLSigner(curve: curve)
        try fixture.trust(signer.members)
        let ann = SASLIdentity(principal: Principal(user: "ann"), expiresAt: 2_000_000)
        for algorithm in algorithms {
            let token = try await signer.token(algorithm, claims: Self.claims)
            #expect(try fixture.login(bearer: token)?.identity == ann, "\(algorithm)")
            let forged = token.replacing(
                url(Self.claims.utf8), with: url(Self.claims.replacing("ann", with: "bob").utf8))
            let failure = try fixture.login(bearer: forged)?.failure
            #expect(failure?.cause == "the token's signature is invalid")
            #expect(failure?.message == #"{"status":"invalid_token"}"#)
        }
    }

    @Test mutating func checksClaims() async throws {
        let signer = try await OpenSSLSigner(curve: "P-256")
        try fixture.trust(signer.members)
        let cases: [(old: String, new: String, cause: String?)] = [
            ("2000", "971", nil), ("2000", "970", "expired"), ("2000", "1e999", nil),
            ("2000", #""2000""#, "expiry"), ("exp", "iat", "expiry"),
            ("2000", #"2000,"nbf":1030"#, nil), ("2000", #"2000,"nbf":1031"#, "not valid yet"),
            (#""mr""#, #"["x","mr"]"#, nil), ("mr", "x", "audience"), ("aud", "azp", "audience"),
            ("idp", "x", "issuer"), ("iss", "jti", "issuer"), ("ann", " ", "'sub'"),
            ("ann", #"\u0061\ud83d\ude00\/"#, nil), ("ann", #"a","sub":"b"#, "unique names"),
        ]
        for (old, new, cause) in cases {
            let token = try await signer.token(
                "ES256", claims: Self.claims.replacing(old, with: new))
            let outcome = try fixture.login(bearer: token)
            if let cause {
                #expect(outcome?.failure?.cause.contains(cause) == true, "\(old) → \(new)")
            } else {
                #expect(outcome?.identity?.expiresAt ?? 0 > fixture.now, "\(old) → \(new)")
            }
        }
        try fixture.trust(signer.members, audiences: [])
        let token = try await signer.token("ES256", claims: Self.claims)
        #expect(try fixture.login(bearer: token)?.failure?.cause.contains("audience") == true)
    }

    @Test mutating func checksTheHeader() async throws {
        let signer = try await OpenSSLSigner(curve: "P-256")
        try fixture.trust(signer.members)
        for (header, cause) in [
            (#"{"alg":"none","kid":"k"}"#, "not supported"),
            (#"{"alg":"HS256","kid":"h"}"#, "not supported"),
            (#"{"alg":"RS256","kid":"k"}"#, "not for RS256"),
            (#"{"alg":"ES384","kid":"k"}"#, "not for ES384"),
            (#"{"alg":"ES256","kid":"k","crit":["b64"]}"#, "crit"),
            (#"{"alg":"ES256","kid":"new"}"#, "not in the key set"),
        ] {
            let token = try await signer.token("ES256", header: header, claims: Self.claims)
            let failure = try #require(try fixture.login(bearer: token)?.failure)
            #expect(failure.cause.contains(cause), "\(header)")
            #expect(failure.unknownKey == header.contains("new"))
        }
        let unsigned = "\(url(#"{"alg":"none"}"#.utf8)).\(url(Self.claims.utf8))."
        #expect(try fixture.login(bearer: unsigned)?.failure != nil)
    }

    @Test mutating func authorizationIDMustBeTheSubject() async throws {
        let signer = try await OpenSSLSigner(curve: "P-256")
        let token = try await signer.token("ES256", claims: Self.claims)
        #expect(try fixture.login(bearer: token)?.failure?.cause == "no key set is loaded")
        try fixture.trust(signer.members)
        for name in ["ann", "bob"] {
            var server = SASLServer(mechanism: .oauthBearer)
            let message = "n,a=\(name),\u{1}auth=bearer \(token)\u{1}trace=1\u{1}\u{1}"
            #expect(
                (fixture.step(&server, message.bytes).outcome?.identity != nil) == (name == "ann"))
        }
    }

    @Test func keySetWithoutAUsableKeyIsAnError() async throws {
        let weak = try await OpenSSLSigner(rsaBits: 1024).members
        let valid = try await OpenSSLSigner(curve: "P-256").members
        let offCurve = #""kty":"EC","crv":"P-256","x":"AQ","y":"AQ""#
        for members in [weak, offCurve, valid + #","use":"enc""#] {
            #expect(throws: JWTError.self) {
                try JSONWebKeySet(json: #"{"keys":[{\#(members)}]}"#.bytes)
            }
        }
        #expect(throws: JWTError.self) {
            try JSONWebKeySet(json: String(repeating: "[", count: 100_000).bytes)
        }
        let fromWindows = "\u{FEFF}{\r\n\"keys\":[{\(valid)}]}\r\n"
        #expect(try JSONWebKeySet(json: fromWindows.bytes).count == 1)
    }
}
