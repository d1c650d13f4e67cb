internal import CommandIO
internal import Glibc
internal import Operations
internal import Server

/// `millrace job new`: a package with one streaming job and its test.
enum JobNewCommand {
    static let command = Command(
        path: ["job", "new"], summary: "Create a Swift package with a streaming job and a test",
        details: """
            Creates the directory NAME, which must not exist. In that directory:

              swift test             tests the job with in-memory topics
              swift run TYPE plan    prints the job's execution plan
              swift run TYPE         runs the job against the cluster at localhost:9092
              swift build -c release --static-swift-stdlib
                                     builds an executable for millrace job submit

            The job is compiled against the Millrace sources. With a git URL as --source, the
            package builds on any machine that can reach the repository. Otherwise it uses the
            directory in MILLRACE_SOURCE at build time, then the sources that this program was
            built from, then those of an installed Millrace. Packages that are built with the same
            --scratch-path share the compiled Millrace modules.

            The product Millrace has the socket, file and console connectors. Add MillracePostgres,
            MillraceSQLite, MillraceAWS, MillraceIceberg, MillraceRocksDB, MillraceML,
            MillraceGraph or MillraceSchemaFormats to Package.swift if the job needs them.
            """,
        arguments: [Argument("name", "Job name; top-routes creates the type TopRoutes")],
        flags: [
            Flag(
                "source", .text("DIR|URL"),
                "Use the Millrace sources in this directory or git repository (default: "
                    + "MILLRACE_SOURCE)"),
            Flag("branch", .text("NAME"), "Follow this branch of the repository (default: main)"),
            Flag("revision", .text("REF"), "Use this commit or tag of the repository"),
        ], run: run)

    private static func run(_ invocation: Invocation) throws(CLIError) -> ExitCode {
        let name = invocation.argument(0) ?? ""
        let type = try typeName(of: name)
        let source = try JobDependency(invocation)
        guard access(name, F_OK) != 0 else {
            throw CLIError("\(name) already exists; choose another name")
        }
        let files = [
            ("", "Package.swift", manifest(type, source)),
            ("/Sources/\(type)", "\(type).swift", job(type)),
            ("/Tests/\(type)Tests", "\(type)Tests.swift", test(type)),
            ("", ".gitignore", ".build/\n"),
        ]
        try attempt {
            for (folder, file, text) in files {
                try LocalFiles.makeDirectory(name + folder)
                try LocalFiles.write(text, to: "\(name)\(folder)/\(file)")
            }
        }
        invocation.report(
            """
            Created \(name). Next steps:
              cd \(name)
              swift test
              swift run \(type) plan
            """,
            json: .object([("name", .text(name)), ("type", .text(type))]))
        return .done
    }

    /// `top-routes` → `TopRoutes`.
    private static func typeName(of name: String) throws(CLIError) -> String {
        let words = name.split { $0 == "-" || $0 == "_" }
        let type = words.map { $0.prefix(1).uppercased() + $0.dropFirst() }.joined()
        let isName = name.utf8.allSatisfy { byte in
            (0x61...0x7A).contains(byte | 0x20) || (0x30...0x39).contains(byte)
                || byte == 0x2D || byte == 0x5F
        }
        guard isName, let first = type.first, first.isLetter, name.utf8.count <= 100 else {
            throw .usage(
                "invalid job name \"\(name)\": start with a letter and use at most 100 letters, "
                    + "digits, hyphens and underscores")
        }
        guard !["Millrace", "Job", "Text", "Window"].contains(type) else {
            throw .usage("\(type) is reserved by Millrace; choose another name")
        }
        return type
    }

    private static func manifest(_ type: String, _ source: JobDependency) -> String {
        """
        // swift-tools-version: 6.2
        \(source.preamble)

        let package = Package(
            name: "\(type)",
            dependencies: [\(source.declaration)],
            targets: [
                // Optional products, and the Debian package that each needs at build time:
                //   MillracePostgres  PostgreSQL sink  libpq-dev
                //   MillraceSQLite    SQLite sink      libsqlite3-dev
                //   MillraceAWS       S3 and Kinesis   libcurl4-openssl-dev
                //   MillraceIceberg   Iceberg sink     libcurl4-openssl-dev
                //   MillraceRocksDB   state on disk    librocksdb-dev
                //   MillraceML        machine learning none
                //   MillraceGraph     graph algorithms none
                //   MillraceSchemaFormats  Avro and Protobuf  libcurl4-openssl-dev
                .executableTarget(
                    name: "\(type)",
                    dependencies: [.product(name: "Millrace", package: \(source.name))]),
                .testTarget(
                    name: "\(type)Tests",
                    dependencies: [
                        "\(type)", .product(name: "MillraceTestKit", package: \(source.name)),
                    ]),
            ])

        """
    }

    private static func job(_ type: String) -> String {
        """
        import Millrace

        /// Counts the words in topic `lines` and writes each running total to topic `words`.
        @main struct \(type): StreamJob {
            func build(_ job: Job) {
                job.topic("lines", as: .text)
                    .split(separator: " ")
                    .countByValue()
                    .to(.topic("words", as: .json))
            }
        }

        """
    }

    private static func test(_ type: String) -> String {
        """
        import MillraceTestKit
        import Testing

        @testable import \(type)

        @Test func countsEachWord() throws {
            let test = try JobTest(\(type)())
            try test.send(["to be or not to be"], to: "lines")
            #expect(test.table("words")["be"] == "2")
        }

        """
    }
}
