internal import CommandIO

/// What a flag takes behind its name.
enum FlagValue: Equatable, Sendable {
    /// Nothing: it is there or not.
    case none
    /// A text; the placeholder stands in the help.
    case text(String)
    case integer(ClosedRange<Int>)
    /// `250ms`, `10s`, `5m`, `2h`; a bare number is seconds.
    case duration
    /// The same, if it stands behind `=`; the flag may also stand alone.
    case optionalDuration
    case choice([String])
    case file
    case directory

    /// How help and reference show it.
    var placeholder: String {
        switch self {
        case .none: ""
        case .text(let name): name
        case .integer: "N"
        case .duration, .optionalDuration: "DURATION"
        case .choice(let names): names.joined(separator: "|")
        case .file: "FILE"
        case .directory: "DIR"
        }
    }
}

/// One flag of a command, as parser, help, completion and reference see it.
struct Flag: Equatable, Sendable {
    /// Without the dashes.
    var name: String
    var short: Character?
    var value: FlagValue
    /// May stand several times.
    var isRepeated = false
    var isRequired = false
    /// One sentence without a full stop.
    var doc: String

    init(
        _ name: String, short: Character? = nil, _ value: FlagValue,
        repeated: Bool = false, required: Bool = false, _ doc: String
    ) {
        (self.name, self.short, self.value, self.doc) = (name, short, value, doc)
        (isRepeated, isRequired) = (repeated, required)
    }

    /// A flag that is there or not.
    init(_ name: String, short: Character? = nil, _ doc: String) {
        self.init(name, short: short, FlagValue.none, doc)
    }

    /// `-b, --bootstrap-server HOST:PORT`.
    var usage: String {
        let short = self.short.map { "-\($0), " } ?? "    "
        let place = value.placeholder
        if value == .optionalDuration { return "\(short)--\(name)[=\(place)]" }
        return "\(short)--\(name)" + (place.isEmpty ? "" : " \(place)")
    }

    var spellings: [String] { ["--\(name)"] + (short.map { ["-\($0)"] } ?? []) }

    /// The sentences that follow `doc` in the reference pages.
    var notes: String { (isRequired ? " Required." : "") + (isRepeated ? " Repeatable." : "") }
}

/// One positional argument.
struct Argument: Equatable, Sendable {
    var name: String
    var isOptional = false
    /// Takes all that follow; the last one only.
    var isVariadic = false
    var doc: String
    /// Values that completion offers.
    var choices: [String] = []

    init(
        _ name: String, optional: Bool = false, variadic: Bool = false, choices: [String] = [],
        _ doc: String
    ) {
        (self.name, self.doc, self.choices) = (name, doc, choices)
        (isOptional, isVariadic) = (optional, variadic)
    }

    var usage: String {
        let text = name.uppercased() + (isVariadic ? "..." : "")
        return isOptional ? "[\(text)]" : text
    }
}

/// One thing that a person can ask for.
struct Command: Sendable {
    /// `["topic", "create"]`, or one word for a command at the top.
    var path: [String]
    /// One line.
    var summary: String
    /// More about it, and examples; whole paragraphs.
    var details: String = ""
    var arguments: [Argument] = []
    var flags: [Flag] = []
    /// Flags that the parser accepts, but that help and completion omit.
    var unlistedFlags: [Flag] = []
    /// Whether all words after the first argument are arguments, because they belong to a program.
    var endsFlagsAtArgument = false
    /// Whether it talks to a cluster: gives it the flags of a connection.
    var isClient = false
    /// Whether it takes `--output`.
    var hasOutput = true
    /// Not listed in help.
    var isHidden = false
    var run: @Sendable (Invocation) throws(CLIError) -> ExitCode

    var name: String { path.joined(separator: " ") }

    /// Whether it takes `--watch`: what shows a state and changes nothing can be repeated.
    var isWatchable: Bool {
        hasOutput && path.count == 2
            && ["list", "describe", "status", "info", "health", "progress", "reassignments"]
                .contains(path.last)
    }

    /// Its own flags, then those that it shares with others.
    var allFlags: [Flag] {
        flags + (hasOutput ? SharedFlags.output : []) + (isWatchable ? SharedFlags.watch : [])
            + (isClient ? SharedFlags.connection : []) + SharedFlags.help
    }

    func flag(named name: String) -> Flag? { allFlags.first { $0.name == name } }

    /// `millrace topic create NAME [flags]`.
    var usage: String {
        let (names, marker) = (arguments.map(\.usage), flags.isEmpty ? [] : ["[flags]"])
        return (["millrace"] + path + (endsFlagsAtArgument ? marker + names : names + marker))
            .joined(separator: " ")
    }
}

/// Commands about one thing.
struct Noun: Sendable {
    var name: String
    var summary: String
    var commands: [Command]
}

/// Flags that several commands have.
enum SharedFlags {
    static let output = [
        Flag(
            "output", short: "o", .choice(["text", "wide", "json"]),
            "Select the output format (default: text)"),
        Flag("no-headers", "Omit table headers"),
    ]
    static let watch = [
        Flag(
            "watch", .optionalDuration,
            "Repeat the command at this interval until Ctrl-C (default: 2s)")
    ]
    static let connection = [
        Flag(
            "bootstrap-server", short: "b", .text("HOST:PORT[,...]"),
            "Connect to these brokers (default: MILLRACE_BOOTSTRAP_SERVER, then the profile, then "
                + "localhost:9092)"),
        Flag(
            "profile", .text("NAME"),
            "Read the defaults of these flags, such as NAME.bootstrap.server and NAME.sasl.user, "
                + "from ~/.config/millrace/profiles.properties (default: MILLRACE_PROFILE)"),
        Flag(
            "command-config", .file,
            "Read bootstrap.servers and security settings from this Kafka client.properties file; "
                + "other flags override it (default: MILLRACE_COMMAND_CONFIG, then the profile)"),
        Flag(
            "ca", .file,
            "Use TLS and trust these CA certificates (default: MILLRACE_CA, then the profile); "
                + "security variables apply only if MILLRACE_BOOTSTRAP_SERVER is in use"),
        Flag(
            "cert", .file,
            "Use TLS and present this client certificate chain or PKCS#12 key store (default: "
                + "MILLRACE_CERT, then the profile)"),
        Flag(
            "key", .file,
            "Use this private key for --cert (default: MILLRACE_KEY, then the profile)"),
        Flag(
            "key-password-file", .file,
            "Decrypt the key and PKCS#12 stores with the password in this file (default: "
                + "MILLRACE_KEY_PASSWORD_FILE, then the profile)"),
        Flag(
            "sasl-user", .text("NAME"),
            "Log in as this SASL user (default: MILLRACE_SASL_USER, then the profile)"),
        Flag(
            "sasl-password-file", .file,
            "Read the password of --sasl-user from this file (default: "
                + "MILLRACE_SASL_PASSWORD_FILE, then the profile)"),
        Flag(
            "sasl-mechanism", .text("NAME"),
            "Log in with SCRAM-SHA-512, SCRAM-SHA-256, PLAIN or OAUTHBEARER (default: "
                + "MILLRACE_SASL_MECHANISM, then the profile, then SCRAM-SHA-512)"),
        Flag(
            "sasl-token-file", .file,
            "Log in with the OAUTHBEARER token in this file (default: MILLRACE_SASL_TOKEN_FILE, "
                + "then the profile)"),
        Flag("tls", "Use TLS and trust the system's CA certificates"),
        Flag("timeout", .duration, "Wait this long for the cluster (default: 30s)"),
    ]
    static let help = [Flag("help", short: "h", "Show this help")]
    static let all =
        output + watch + connection + help + [
            Flag(
                "version", "Print the version and commit")
        ]
}
