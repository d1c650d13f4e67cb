import MillraceBase
import Settings
import Testing

/// Properties files as people save and type them.
struct SettingsFileTests {
    @Test(arguments: ["\n", "\r\n", "\r"])
    func lineEndingsByteOrderMarksAndTrailingSpacesAreNotData(ending: String) throws {
        let lines = [
            "\u{FEFF}# comment \\", "a=1 \t", "b=x,\\", "  y", "c=z\\ ",
            "\u{FEFF}d=\\ud83d\\ude00é",
        ]
        let properties = try PropertiesFile.parse(lines.joined(separator: ending))
        #expect(properties.map(\.key) == ["a", "b", "c", "d"])
        #expect(properties.map(\.value) == ["1", "x,y", "z ", "😀é"])
        #expect(properties.map(\.line) == [2, 3, 5, 6])
    }

    @Test func passwordsAreTrimmedAndDuplicatesAreReported() throws {
        let config = try ServerConfig(
            file: (
                "f", "log.retention.hours=720\nssl.key.password=changeit \nlog.retention.hours=1"
            ))
        #expect(config.text("ssl.key.password") == "changeit")
        #expect(config.int("log.retention.hours") == 1)
        #expect(
            config.warnings == ["f: log.retention.hours is set on lines 1 and 3; line 3 applies"])
    }

    private static let body = "MIIEvQIBADANBgkqhkiG9w0BAQEFAASCBKcwggSjAgEAAoIBAQChunter2Us8cKj"
    private static let leaks: [String] = [
        "ssl.keystore.location=-----BEGIN PRIVATE KEY----- \(body) -----END PRIVATE KEY-----",
        "millrace.ssl.key.file=\(body)",
        "ssl.keystore.key=-----BEGIN PRIVATE KEY-----\n\(body)\n\(body)\n-----END PRIVATE KEY-----",
        "ssl.key.password=\nhunter2", "ssl.key.password=\nmy.hunter2=x", "ssl.key.passwordhunter2",
        "ssl.keystore.type=PEM\\\nssl.key.password=hunter2", "num.partitions=\(body)",
        "ssl.key.pasword=hunter2", "sasl.jaas.config=Module required password=\"hunter2\";",
        "ssl.key.password=hunter2\\uzz",
    ]

    @Test(arguments: leaks)
    func noErrorQuotesAKeyOrAPassword(text: String) {
        let error = #expect(throws: ConfigError.self) {
            try NodeSettings(ServerConfig(file: ("f", "node.id=1\n\(text)")))
        }
        #expect(error?.description.contains("hunter") == false, "\(String(describing: error))")
    }

    @Test func noErrorQuotesASecretInAFlagOrARunTimeChange() throws {
        let error = #expect(throws: ConfigError.self) {
            try ServerConfig(overrides: ["ssl.key.password hunter2"])
        }
        #expect(error?.description.contains("hunter") == false)
        let rules = ConfigRules(view: BrokerConfigView(fixed: try ServerConfig()))
        let refusal = rules.refusal(ofBroker: ["ssl.keystore.location": Self.body], forAll: false)
        #expect(refusal?.contains("hunter") == false)
    }

    @Test func profilesUseTheSameSyntax() throws {
        let text =
            "\u{FEFF}# lab\r\np.bootstrap.server : a:1 \r\np.tls=True\r\nq.tls=yes\r\np.ca=\r\n"
        let profiles = try Profiles(file: ("f", text))
        #expect(profiles.values["p"] == ["bootstrap.server": "a:1", "tls": "true"])
        #expect(profiles.errors["p"] == nil && profiles.warnings == [])
        #expect(profiles.errors["q"]?.description == "f:4: q.tls must be true or false, not 'yes'")
        let error = #expect(throws: ConfigError.self) {
            try Profiles(file: ("f", "p.key=\(Self.body)"))
        }
        #expect(error?.description.contains("hunter") == false)
    }

    @Test func aSchemeBeforeABootstrapAddressIsAccepted() throws {
        let servers = try BootstrapServers("ssl://a:1, TLS://[::1]:2,c:3")
        #expect(servers.addresses == "a:1,[::1]:2,c:3" && servers.requiresTLS)
        #expect(try !BootstrapServers("PLAINTEXT://a:1").requiresTLS)
        for scheme in ["SASL", "SLL", "https"] {
            #expect(throws: BootstrapServers.UnknownScheme.self) {
                try BootstrapServers("\(scheme)://a:1")
            }
        }
    }

    @Test(arguments: ["; staging cluster", "// my profiles", "[my profiles]"])
    func aHeadingInAProfilesFileOnlyCausesAWarning(line: String) throws {
        let profiles = try Profiles(file: ("f", "\(line)\np.tls=true\n"))
        #expect(profiles.values["p"] == ["tls": "true"] && profiles.warnings.count == 1)
    }

    @Test(arguments: ["=", " = ", ": ", " "])
    func aPasswordAfterAStrayBackslashIsNotQuoted(separator: String) throws {
        let error = #expect(throws: ConfigError.self) {
            try ServerConfig(overrides: ["num.partitions=1 ssl.key.password\(separator)hunter2"])
        }
        #expect(error?.description.contains("hunter") == false)
    }

    @Test(arguments: ["super.users", "allow.everyone.if.no.acl.found"])
    func authorizationSettingsAreRejectedAtRunTime(name: String) throws {
        let rules = ConfigRules(view: BrokerConfigView(fixed: try ServerConfig()))
        #expect(rules.refusal(ofBroker: [name: "false"], forAll: false)?.contains(name) == true)
    }
}
