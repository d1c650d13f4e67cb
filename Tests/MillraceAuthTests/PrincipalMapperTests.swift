import MillraceAuth
import Testing

@Suite struct PrincipalMapperTests {
    private static let several =
        "RULE:^CN=(.*?),OU=ServiceUsers.*$/$1/L, RULE:^CN=(.*?),OU=(.*?),O=(.*?)$/$1@$2/U,DEFAULT"

    /// The names are the results of `SslPrincipalMapper` in Kafka's client library.
    static let cases: [(rules: String, subject: String, name: String?)] = [
        (several, "CN=Duke,OU=ServiceUsers,O=Org", "duke"),
        (several, "CN=duke,OU=sme,O=a,O=b", "DUKE@SME"),
        (several, "O=Org", "O=Org"),
        ("RULE:^CN=(.*),OU=.*$/$1/", "CN=a,OU=b,OU=c", "a,OU=b"),
        ("RULE:^CN=(.*?),OU=.*$/$1/", "CN=a,OU=b,OU=c", "a"),
        ("RULE:CN=app/x/", "CN=app2", nil),
        ("RULE:(.*)/$1@x/", "CN=a", "CN=a@x@x"),
        ("RULE:CN=(.*?)/<$1>/", "CN=app", "<>app"),
        (#"RULE:^CN=(.*)$/$1$2$10\$/"#, "CN=a", "a$2a0$"),
        (#"RULE:^CN=a\/(b,c)$/$1\/d/"#, "CN=a/b,c", "b,c/d"),
        ("RULE:^(?:.*,)?CN=(?<cn>[^,]+)(,.*)?$/${cn}$2/", "O=x,CN=é", "é"),
        ("RULE:^(?i)cn=(a|ab)(c|bcd)?(.*)$/$1-$2-$3/", "CN=abcd", "a-bcd-"),
        (#"RULE:^CN=((\\,|[^,])+),.*$/$1/"#, #"CN=Doe\, J,O=x"#, #"Doe\, J"#),
        (#"RULE:^(\w{1,3}?)(\w*)$/$2$1$0/"#, "abcd", "bcdaabcd"),
        (" ,DEFAULT , RULE:.*/x/", "CN=a", "CN=a"),
        ("", "CN=a", nil),
    ]

    @Test func mapsLikeKafka() throws {
        for (rules, subject, name) in Self.cases {
            #expect(try PrincipalMapper(rules: rules).name(for: subject) == name, "\(rules)")
        }
    }

    @Test(arguments: [
        "default", "RULE:", "RULE:a/b", "RULE:a/b/X", "RULE:(a/b/", "RULE:a/$1/", "RULE:(a)/$/",
        "RULE:(a)/${x}/", "RULE:(?=a)a/b/", #"RULE:(a)\1/b/"#, "RULE:[a-z&&[^b]]/c/", "DEFAULT x",
    ])
    func invalidRuleIsNamed(rule: String) {
        let error = #expect(throws: MappingRuleError.self) {
            try PrincipalMapper(rules: "DEFAULT,\(rule)")
        }
        #expect(error?.description.contains("'\(rule)'") == true)
    }

    @Test func nestedRepetitionDoesNotBacktrackExponentially() throws {
        let mapper = try PrincipalMapper(rules: "RULE:^(a+)+$/$1/,DEFAULT")
        let subject = String(repeating: "a", count: 500) + "!"
        #expect(mapper.name(for: subject) == subject)
    }

    @Test func exceedingTheStepLimitDoesNotFallThroughToDefault() throws {
        let mapper = try PrincipalMapper(rules: "RULE:^(.*){50}x$/$1/,DEFAULT")
        #expect(mapper.name(for: String(repeating: "a", count: 20_000)) == nil)
    }
}
