// swift-tools-version: 6.2
import Foundation
import PackageDescription

/// One set of settings for every Swift target: complete concurrency checking, no warnings.
let swiftSettings: [SwiftSetting] = [
    .swiftLanguageMode(.v6),
    .enableUpcomingFeature("ExistentialAny"),
    .enableUpcomingFeature("InternalImportsByDefault"),
    .enableUpcomingFeature("MemberImportVisibility"),
    .enableUpcomingFeature("NonisolatedNonsendingByDefault"),
    .enableExperimentalFeature("Lifetimes"),
    .treatAllWarnings(as: .error),
]

func library(
    _ name: String, _ dependencies: [Target.Dependency] = [], plugins: [Target.PluginUsage]? = nil,
    exclude: [String] = []
) -> Target {
    .target(
        name: name, dependencies: dependencies, exclude: exclude, swiftSettings: swiftSettings,
        plugins: plugins)
}

/// Optimizing these tests takes longer than it saves. The modules that they test stay optimized.
let unoptimizedTests: Set = [
    "ConsoleTests", "EndToEndTests", "MillraceClientCoreTests", "MillraceClientTests",
    "MillraceConnectorsTests", "ServerTests", "SettingsTests",
]

func tests(
    _ name: String, _ dependencies: [Target.Dependency], exclude: [String] = []
) -> Target {
    let releaseFlags =
        ["-Xfrontend", "-gline-tables-only"] + (unoptimizedTests.contains(name) ? ["-Onone"] : [])
    return .testTarget(
        name: name, dependencies: dependencies + ["TestSupport"], exclude: exclude,
        swiftSettings: swiftSettings + [.unsafeFlags(releaseFlags, .when(configuration: .release))])
}

// A target imports only targets listed before it, and only those that its row names: TidyTests holds this.
let package = Package(
    name: "millrace",
    // The executable has a product that is not declared: SwiftPM makes it only where this package
    // is the root. A package that depends on the client is then free to have targets with the names
    // of the broker's.
    products: [
        .library(name: "MillraceClient", targets: ["MillraceClient"]),
        // Every module whose inlinable code reaches a job is named here: SwiftPM recompiles a job
        // only for those. Through the re-export alone a changed layout met old code.
        .library(
            name: "Millrace",
            targets: ["Millrace", "MillraceStreams", "MillraceConnectors", "MillraceBase"]),
        .library(name: "MillraceTestKit", targets: ["MillraceTestKit"]),
        .library(name: "MillraceRocksDB", targets: ["MillraceRocksDB"]),
        .library(name: "MillracePostgres", targets: ["MillracePostgres"]),
        .library(name: "MillraceSQLite", targets: ["MillraceSQLite"]),
        .library(name: "MillraceAWS", targets: ["MillraceAWS"]),
        .library(name: "MillraceML", targets: ["MillraceML"]),
        .library(name: "MillraceGraph", targets: ["MillraceGraph"]),
    ],
    targets: [
        // Ground
        .target(name: "CMillrace"),
        .target(name: "CMillraceKernels", linkerSettings: [.linkedLibrary("m")]),
        .systemLibrary(
            name: "CMillraceCodecs",
            providers: [.apt(["liblz4-dev", "libzstd-dev", "zlib1g-dev", "libsnappy-dev"])]),
        .systemLibrary(
            name: "CMillraceTLS", pkgConfig: "openssl", providers: [.apt(["libssl-dev"])]),
        .systemLibrary(
            name: "CMillraceHTTP", pkgConfig: "libevent_openssl",
            providers: [.apt(["libevent-dev"])]),
        .systemLibrary(name: "CMillraceRocksDB", providers: [.apt(["librocksdb-dev"])]),
        .systemLibrary(name: "CMillracePostgres", providers: [.apt(["libpq-dev"])]),
        .systemLibrary(name: "CMillraceSQLite", providers: [.apt(["libsqlite3-dev"])]),
        .systemLibrary(name: "CMillraceCurl", providers: [.apt(["libcurl4-openssl-dev"])]),
        library("MillraceBase", ["CMillrace"]),
        library("MillraceConfig", ["MillraceBase"]),
        // Wire
        .executableTarget(name: "SchemaCompiler", swiftSettings: swiftSettings),
        .plugin(
            name: "SchemaPlugin", capability: .buildTool(), dependencies: ["SchemaCompiler"],
            path: "Sources/SchemaPlugin"),
        library(
            "MillraceProtocol", ["MillraceBase"], plugins: ["SchemaPlugin"], exclude: ["Schemas"]),
        library(
            "BrokerProtocol", ["MillraceBase", "MillraceProtocol"], plugins: ["SchemaPlugin"],
            exclude: ["Schemas"]),
        library("MillraceRecords", ["MillraceBase", "CMillrace", "CMillraceCodecs"]),
        library("MillraceAuth", ["MillraceBase", "MillraceProtocol", "CMillraceTLS"]),
        // Cores
        library("MillraceClientCore", ["MillraceBase", "MillraceProtocol", "MillraceRecords"]),
        library("MillraceStreams", ["CMillrace", "MillraceBase"]),
        library(
            "MillraceStreamCore",
            [
                "MillraceBase", "MillraceProtocol", "MillraceRecords", "MillraceClientCore",
                "MillraceStreams",
            ]),
        library(
            "Storage",
            ["MillraceBase", "CMillrace", "MillraceProtocol", "BrokerProtocol", "MillraceRecords"]),
        library("Raft", ["MillraceBase", "MillraceProtocol", "BrokerProtocol", "MillraceRecords"]),
        library(
            "Metadata", ["MillraceBase", "MillraceAuth", "MillraceProtocol", "BrokerProtocol"]),
        library(
            "Replication",
            ["MillraceBase", "MillraceProtocol", "MillraceRecords", "Storage", "Metadata"]),
        library(
            "Coordinators",
            ["MillraceBase", "MillraceProtocol", "BrokerProtocol", "MillraceRecords", "Metadata"]),
        // Node
        library(
            "Settings",
            [
                "MillraceBase", "MillraceAuth", "MillraceProtocol", "MillraceRecords", "Storage",
                "Metadata",
                "MillraceConfig",
            ]),
        library(
            "Broker",
            [
                "MillraceBase", "MillraceAuth", "MillraceProtocol", "BrokerProtocol",
                "MillraceRecords",
                "MillraceClientCore",
                "Storage", "Raft", "Metadata", "Replication", "Coordinators", "Settings",
            ]),
        library(
            "Simulator",
            [
                "MillraceBase", "MillraceAuth", "MillraceProtocol", "BrokerProtocol",
                "MillraceRecords",
                "MillraceClientCore",
                "Storage", "Raft", "Metadata", "Replication", "Coordinators", "Settings", "Broker",
                "MillraceStreams", "MillraceStreamCore",
            ]),
        library("MillraceNet", ["MillraceBase", "CMillrace", "CMillraceTLS"]),
        library("MillraceHTTP", ["CMillraceTLS", "CMillraceHTTP", "MillraceNet"]),
        library(
            "Server",
            [
                "MillraceBase", "MillraceAuth", "MillraceProtocol", "MillraceRecords", "CMillrace",
                "Settings",
                "Broker", "MillraceNet", "MillraceHTTP", "Storage", "Raft", "Metadata",
                "Replication", "Coordinators",
                "MillraceConfig",
            ]),
        // Users
        library(
            "MillraceClient",
            [
                "MillraceBase", "MillraceAuth", "MillraceProtocol", "MillraceRecords",
                "MillraceClientCore",
                "MillraceNet",
                "MillraceConfig",
            ]),
        library(
            "MillraceRuntime",
            [
                "MillraceBase", "MillraceAuth", "MillraceProtocol", "MillraceRecords",
                "MillraceClientCore",
                "MillraceNet", "MillraceClient", "MillraceStreams", "MillraceStreamCore",
            ]),
        library(
            "MillraceConnectors",
            ["CMillrace", "CMillraceCodecs", "MillraceBase", "MillraceRecords", "MillraceStreams"]),
        library("MillracePostgres", ["CMillracePostgres", "MillraceBase", "MillraceStreams"]),
        library("MillraceSQLite", ["CMillraceSQLite", "MillraceBase", "MillraceStreams"]),
        library(
            "MillraceAWS",
            [
                "CMillraceCurl", "CMillraceTLS", "MillraceBase", "MillraceStreams",
                "MillraceConnectors",
            ]),
        library(
            "Millrace",
            [
                "MillraceBase", "MillraceAuth", "MillraceClientCore", "MillraceNet",
                "MillraceClient",
                "MillraceStreams", "MillraceConnectors", "MillraceRuntime",
            ]),
        library("MillraceML", ["CMillraceKernels", "MillraceBase", "MillraceStreams"]),
        library("MillraceGraph", ["CMillraceKernels", "MillraceBase", "MillraceStreams"]),
        library("MillraceRocksDB", ["CMillraceRocksDB", "MillraceBase", "MillraceStreams"]),
        library(
            "MillraceTestKit",
            [
                "MillraceBase", "MillraceClientCore", "MillraceStreams", "MillraceStreamCore",
                "Millrace",
            ]),
        library(
            "Workers",
            [
                "CMillrace", "MillraceBase", "MillraceAuth", "MillraceProtocol", "MillraceRecords",
                "MillraceClientCore", "Settings", "MillraceNet", "MillraceHTTP", "MillraceClient",
                "MillraceStreams", "MillraceStreamCore", "MillraceRuntime",
            ]),
        library(
            "Operations",
            [
                "MillraceBase", "MillraceAuth", "MillraceProtocol", "MillraceRecords",
                "MillraceClientCore",
                "Metadata", "Settings", "MillraceNet", "MillraceClient", "MillraceStreams",
                "MillraceStreamCore", "MillraceRuntime", "Workers",
            ]),
        .plugin(name: "AssetPlugin", capability: .buildTool(), path: "Sources/AssetPlugin"),
        // SQL
        .target(name: "CMillraceRegex", linkerSettings: [.linkedLibrary("re2")]),
        .systemLibrary(name: "CMillraceEdit", providers: [.apt(["libedit-dev"])]),
        library("SQLLanguage", ["CMillraceRegex"]),
        .target(
            name: "SQLEngine",
            dependencies: ["CMillraceRegex", "MillraceBase", "MillraceStreams", "SQLLanguage"],
            // Operators are small classes whose fields are accessed for every row. Debug builds
            // keep the run-time checks for overlapping access.
            swiftSettings: swiftSettings + [
                .unsafeFlags(["-enforce-exclusivity=unchecked"], .when(configuration: .release))
            ]),
        library(
            "SQLPython", ["CMillrace", "MillraceBase", "MillraceStreams", "SQLLanguage", "SQLEngine"],
            plugins: ["AssetPlugin"], exclude: ["Assets"]),
        library(
            "SQLConnectors",
            [
                "MillraceBase", "MillraceStreams", "MillraceConnectors", "MillracePostgres",
                "MillraceAWS", "SQLLanguage", "SQLEngine",
            ]),
        .executableTarget(
            name: "millrace-sql",
            dependencies: [
                "CMillrace", "CMillraceEdit", "MillraceBase", "MillraceProtocol", "MillraceRecords",
                "MillraceClientCore", "MillraceNet", "MillraceClient", "MillraceStreams",
                "MillraceStreamCore", "MillraceRuntime", "Millrace", "MillraceRocksDB",
                "SQLLanguage", "SQLEngine", "SQLPython", "SQLConnectors",
            ],
            path: "Sources/SQLShell",
            swiftSettings: swiftSettings + [.unsafeFlags(["-static-stdlib"])],
            linkerSettings: [.unsafeFlags(["-static-stdlib"])]),
        library(
            "Console",
            [
                "CMillrace", "CMillraceTLS", "MillraceBase", "MillraceAuth", "MillraceProtocol",
                "MillraceClientCore", "Settings", "MillraceNet", "MillraceHTTP", "MillraceClient",
                "MillraceStreams", "Workers", "Operations",
            ], plugins: ["AssetPlugin"], exclude: ["Assets"]),
        // Tools
        .plugin(name: "VersionPlugin", capability: .buildTool(), path: "Sources/VersionPlugin"),
        .executableTarget(
            name: "millrace",
            dependencies: [
                "MillraceBase", "MillraceProtocol", "MillraceRecords", "MillraceClientCore",
                "MillraceAuth", "MillraceClient", "Storage", "Raft",
                "Metadata", "Settings", "Broker", "Simulator", "MillraceNet", "Server", "Workers",
                "MillraceStreamCore", "MillraceRuntime", "MillraceStreams", "Operations", "Console",
            ],
            path: "Sources/CLI",
            swiftSettings: swiftSettings + [.unsafeFlags(["-static-stdlib"])],
            linkerSettings: [.unsafeFlags(["-static-stdlib"])],
            plugins: ["VersionPlugin"]),
        // Examples
        .executableTarget(
            name: "WordCount", dependencies: ["Millrace", "MillraceStreams", "MillraceBase"],
            path: "Examples/WordCount",
            swiftSettings: swiftSettings),
        .executableTarget(
            name: "RoutesByWeek", dependencies: ["Millrace", "MillraceStreams", "MillraceBase"],
            path: "Examples/RoutesByWeek", swiftSettings: swiftSettings),
        .executableTarget(
            name: "EventWindows", dependencies: ["Millrace", "MillraceStreams", "MillraceBase"],
            path: "Benchmarks/EventWindows", swiftSettings: swiftSettings),
        .executableTarget(
            name: "OperatorCosts",
            dependencies: [
                "MillraceBase", "MillraceRecords", "MillraceClientCore", "MillraceStreams",
                "MillraceStreamCore",
            ],
            path: "Benchmarks/OperatorCosts", swiftSettings: swiftSettings),
        // Tests
        .target(
            name: "TestSupport", dependencies: ["MillraceBase"], path: "Tests/TestSupport",
            swiftSettings: swiftSettings),
        tests("MillraceBaseTests", ["MillraceBase"]),
        tests(
            "MillraceProtocolTests",
            ["MillraceBase", "MillraceProtocol", "BrokerProtocol", "MillraceRecords"],
            exclude: ["Vectors", "clients"]),
        tests("MillraceRecordsTests", ["MillraceBase", "MillraceRecords", "CMillrace"]),
        tests("MillraceAuthTests", ["MillraceBase", "MillraceProtocol", "MillraceAuth"]),
        tests(
            "MillraceClientCoreTests",
            ["MillraceBase", "MillraceProtocol", "MillraceRecords", "MillraceClientCore"]),
        tests(
            "MillraceStreamsTests",
            [
                "MillraceBase", "MillraceProtocol", "MillraceClientCore", "MillraceStreams",
                "MillraceStreamCore", "Millrace", "MillraceTestKit", "MillraceRocksDB",
                "MillraceRecords", "CMillrace",
            ]),
        tests(
            "MillraceRocksDBTests",
            [
                "MillraceBase", "MillraceProtocol", "MillraceRecords", "MillraceClientCore",
                "MillraceStreams", "MillraceStreamCore", "MillraceRocksDB",
            ]),
        tests(
            "MillraceConnectorsTests",
            [
                "MillraceBase", "MillraceStreams", "MillraceConnectors", "MillracePostgres",
                "MillraceSQLite", "MillraceAWS", "Millrace", "MillraceTestKit",
            ]),
        tests(
            "MillraceMLTests",
            [
                "MillraceBase", "MillraceClientCore", "MillraceStreams", "MillraceStreamCore",
                "Millrace", "MillraceTestKit", "CMillraceKernels", "MillraceML", "MillraceRecords",
            ]),
        tests(
            "MillraceGraphTests",
            [
                "MillraceBase", "MillraceClientCore", "MillraceStreams", "MillraceStreamCore",
                "Millrace", "MillraceRecords", "MillraceTestKit", "MillraceGraph",
            ]),
        tests("SQLTests", ["MillraceBase", "MillraceStreams", "SQLLanguage", "SQLEngine"]),
        tests("StorageTests", ["MillraceBase", "MillraceProtocol", "MillraceRecords", "Storage"]),
        tests(
            "RaftTests",
            ["MillraceBase", "MillraceProtocol", "BrokerProtocol", "MillraceRecords", "Raft"]),
        tests(
            "MetadataTests",
            ["MillraceBase", "MillraceAuth", "MillraceProtocol", "BrokerProtocol", "Metadata"]),
        tests(
            "ReplicationTests",
            [
                "MillraceBase", "MillraceProtocol", "MillraceRecords", "Storage", "Metadata",
                "Replication",
            ]),
        tests(
            "CoordinatorsTests",
            [
                "MillraceBase", "MillraceProtocol", "BrokerProtocol", "MillraceRecords", "Metadata",
                "Coordinators",
            ]),
        tests(
            "SettingsTests",
            ["MillraceBase", "MillraceAuth", "MillraceProtocol", "Metadata", "Settings"]),
        tests(
            "BrokerTests",
            [
                "MillraceBase", "MillraceAuth", "MillraceProtocol", "BrokerProtocol",
                "MillraceRecords", "Storage",
                "Raft",
                "Metadata", "Replication", "Coordinators", "Settings", "Broker",
            ]),
        tests("SimulatorTests", ["MillraceBase", "Broker", "Simulator"]),
        tests(
            "MillraceNetTests",
            ["MillraceBase", "CMillrace", "CMillraceTLS", "MillraceNet", "MillraceHTTP"]),
        tests(
            "ServerTests",
            [
                "MillraceBase", "MillraceAuth", "MillraceProtocol", "BrokerProtocol",
                "MillraceRecords", "Storage",
                "Settings",
                "Broker", "MillraceNet", "MillraceHTTP", "Server", "MillraceClient",
            ]),
        tests(
            "MillraceClientTests",
            [
                "MillraceBase", "MillraceAuth", "MillraceProtocol", "MillraceRecords",
                "MillraceClientCore",
                "MillraceNet", "MillraceClient",
            ]),
        tests(
            "WorkersTests",
            ["MillraceBase", "MillraceAuth", "Settings", "MillraceNet", "Server", "Workers"]),
        tests(
            "ConsoleTests",
            [
                "MillraceBase", "MillraceAuth", "MillraceProtocol", "MillraceClientCore",
                "MillraceNet",
                "MillraceHTTP", "MillraceClient", "MillraceStreams", "MillraceStreamCore",
                "Operations", "Console",
            ]),
        tests("ConformanceTests", ["MillraceBase", "MillraceProtocol"], exclude: ["clients"]),
        tests(
            "EndToEndTests",
            [
                "MillraceBase", "MillraceProtocol", "BrokerProtocol", "MillraceRecords",
                "MillraceClientCore",
                "MillraceClient", "MillraceNet",
            ], exclude: ["clients"]),
        tests("TidyTests", []),
    ],
    cxxLanguageStandard: .cxx17
)

// Jobs that can keep their state in memory or in RocksDB.
for path in [
    "Examples/AdAttribution", "Examples/EnrichOrders", "Examples/UserSessions",
    "Examples/PaymentTimeouts", "Benchmarks/StateBench", "Tests/PoolTestJob",
] {
    package.targets.append(
        .executableTarget(
            name: URL(fileURLWithPath: path).lastPathComponent,
            dependencies: ["Millrace", "MillraceStreams", "MillraceBase", "MillraceRocksDB"],
            path: path,
            swiftSettings: swiftSettings))
}

// Other jobs, and the optional products that each of them links.
for (path, products) in [
    ("Examples/NetworkWordCount", []),
    ("Examples/FilesToDatabase", ["MillracePostgres", "MillraceSQLite"]),
    ("Examples/KinesisToFiles", ["MillraceAWS"]),
    ("Tests/ConnectorTestJob", ["MillracePostgres", "MillraceSQLite", "MillraceAWS"]),
    ("Benchmarks/ConnectorBench", ["MillracePostgres"]),
    ("Examples/ClusterPoints", ["MillraceML"]),
    ("Examples/TrainClassifier", ["MillraceML"]),
    ("Examples/GraphRanks", ["MillraceGraph"]),
    ("Benchmarks/LearningBench", ["MillraceML", "MillraceClientCore", "MillraceStreamCore"]),
    ("Benchmarks/GraphBench", ["MillraceGraph", "MillraceClientCore", "MillraceStreamCore"]),
] {
    let modules = ["Millrace", "MillraceStreams", "MillraceConnectors", "MillraceBase"] + products
    package.targets.append(
        .executableTarget(
            name: URL(fileURLWithPath: path).lastPathComponent,
            dependencies: modules.map { .byName(name: $0) }, path: path,
            swiftSettings: swiftSettings))
}

// Installed beside the program lies only what jobs are compiled against (deploy/package).
package.targets.removeAll { target in
    let folder = target.path ?? (target.isTest ? "Tests/" : "Sources/") + target.name
    return !FileManager.default.fileExists(atPath: "\(Context.packageDirectory)/\(folder)")
}
