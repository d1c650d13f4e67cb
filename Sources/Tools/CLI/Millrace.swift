internal import CommandIO
internal import Glibc
internal import Workers

/// The program: its commands, and how one of them is run.
enum Millrace {
    /// The release and the time of the build, which is also the version of the packages.
    static let version = "0.6.0.\(buildTime)"

    /// Verbs of every day, and what needs no noun.
    static let topLevel: [Command] = [
        ServerCommand.command,
        WorkerCommand.command,
        ConsoleCommand.command,
        RegistryCommand.command,
        ProduceCommand.command,
        ConsumeCommand.command,
        SQLCommand.command,
        DoctorCommand.command,
        SimulateCommand.command,
        CompletionCommand.command,
        DocsCommand.command,
        CheckpointLogCommand.command,
    ]

    static let nouns: [Noun] = [
        Noun(
            name: "bench", summary: "Measure the throughput and latency of a cluster",
            commands: BenchCommand.all),
        Noun(
            name: "topic",
            summary:
                "Create, inspect, alter and delete topics", commands: TopicCommand.all),
        Noun(
            name: "partition", summary: "Move partitions and elect their leaders",
            commands: PartitionCommand.all + ReassignCommands.partition),
        Noun(name: "broker", summary: "Drain and remove brokers", commands: BrokerCommand.all),
        Noun(
            name: "log", summary: "Inspect and repair the log files of a partition",
            commands: LogCommand.all),
        Noun(
            name: "group",
            summary:
                "Inspect and manage consumer groups", commands: GroupCommand.all),
        Noun(
            name: "transaction", summary: "Inspect and abort transactions",
            commands: TransactionCommand.all),
        Noun(
            name: "job", summary: "Create, submit and monitor streaming jobs",
            commands: [JobNewCommand.command] + JobPoolCommand.all
                + [JobProgressCommand.command, JobUpgradeCommand.command]
                + [JobUpgradeCommand.rollback] + JobStateCommands.all),
        Noun(
            name: "schema", summary: "Register, compare and delete schemas",
            commands: SchemaCommand.all),
        Noun(
            name: "table", summary: "Keep topics as Iceberg tables",
            commands: [TableCommand.create]),
        Noun(
            name: "spark", summary: "Run PySpark programs and serve notebooks",
            commands: SparkCommand.all),
        Noun(
            name: "dashboard", summary: "Show the dashboards that jobs write",
            commands: DashboardCommand.all),
        Noun(
            name: "config", summary: "Show and change topic, broker and group settings",
            commands: ConfigCommand.all),
        Noun(
            name: "quota", summary: "Limit the rates of users, client ids and addresses",
            commands: QuotaCommand.all),
        Noun(
            name: "cluster",
            summary:
                "Set up a cluster and check its health",
            commands: ClusterCommand.all
                + [ClusterDeployCommand.command, ClusterEnvCommand.command]
                + [ClusterWaitCommand.command]),
        Noun(name: "user", summary: "Manage users and passwords", commands: UserCommand.all),
        Noun(name: "acl", summary: "Manage and explain permissions", commands: AclCommand.all),
        Noun(
            name: "quorum", summary: "Inspect and change the controller quorum",
            commands: QuorumCommand.all + QuorumVotersCommand.all),
        Noun(
            name: "local", summary: "Run a development cluster on this machine",
            commands: LocalCommand.all),
        Noun(
            name: "storage", summary: "Format and inspect the data directories of a node",
            commands: StorageCommands.all),
        Noun(
            name: "cert",
            summary:
                "Create and inspect development TLS certificates", commands: CertCommand.all),
    ]

    /// Runs the command line of this process and ends the process.
    static func main() -> Never {
        if CommandLine.arguments.dropFirst().first == Landlock.command {
            Landlock.confineAndExecute(Array(CommandLine.arguments.dropFirst(2)))
        }
        signal(SIGPIPE, SIG_IGN)
        // What a parent has blocked would be blocked here too, and Ctrl-C end nothing.
        var none = sigset_t()
        sigemptyset(&none)
        pthread_sigmask(SIG_SETMASK, &none, nil)
        // Without exit handlers: those of libssl free what threads of clients still use.
        _exit(run(Array(CommandLine.arguments.dropFirst())).rawValue)
    }

    private static func run(_ words: [String]) -> ExitCode {
        do throws(CLIError) {
            var parser = CommandLineParser(nouns: nouns, topLevel: topLevel)
            switch try parser.parse(words) {
            case .version:
                let details = "commit \(buildCommit)\(QuickBuild.versionNote)"
                Terminal.write("millrace \(version) (\(details))\n")
                return .done
            case .help(let command?, _):
                Terminal.write(HelpText.of(command))
                return .done
            case .help(nil, let noun?):
                Terminal.write(HelpText.of(noun))
                return .done
            case .help(nil, nil):
                let text = HelpText.all(nouns: nouns, topLevel: topLevel)
                if words.isEmpty {
                    Terminal.note(text)
                    return .usage
                }
                Terminal.write(text)
                return .done
            case .run(let invocation):
                guard let interval = invocation.watchInterval else {
                    return try invocation.command.run(invocation)
                }
                return try Watch.run(invocation, every: interval)
            }
        } catch {
            Terminal.error(error.message)
            return error.exitCode
        }
    }
}
