// swift-tools-version: 6.2
import Foundation
import PackageDescription

// Each row gives a target's directory and the targets that it may import. The last component of the directory is the
// module's name. A target imports only targets in earlier rows; Tests/Tidy checks this. Every Swift library may import
// MillraceBase. The functions that turn a row into a target are below the table.
let targets: [Target] = [
    // C code and system libraries
    c("C/CMillrace"),
    c("C/CMillraceKernels"),
    c("C/CMillraceRegex", links: isPortable() ? ":libre2.a" : "re2"),
    c("C/CMillracePCRE", links: "pcre2-8"),
    c("C/CMillraceProtobuf", links: isPortable() ? ":libprotobuf.a" : "protobuf"),
    .target(name: "CMillracePortable", path: "Sources/C/CMillracePortable", exclude: ["link.cfg"]),
    system("C/CMillraceCodecs", apt: "liblz4-dev libzstd-dev zlib1g-dev libsnappy-dev"),
    system("C/CMillraceBzip2", apt: "libbz2-dev"),
    system("C/CMillraceTLS", apt: "libssl-dev", pkgConfig: "openssl"),
    system("C/CMillraceHTTP", apt: "libevent-dev", pkgConfig: "libevent_openssl"),
    system("C/CMillraceHTTP2", apt: "libnghttp2-dev"),
    system("C/CMillraceRocksDB", apt: "librocksdb-dev"),
    system("C/CMillracePostgres", apt: "libpq-dev"),
    system("C/CMillraceSQLite", apt: "libsqlite3-dev"),
    system("C/CMillraceCurl", apt: "libcurl4-openssl-dev"),
    system("C/CMillraceEdit", apt: "libedit-dev"),
    system("C/CMillraceLBFGS", apt: "liblbfgs-dev"),

    // Code generation
    .executableTarget(name: "SchemaCompiler", path: "Sources/Plugins/SchemaCompiler", swiftSettings: settings([.unoptimized])),
    plugin("Plugins/SchemaPlugin", "SchemaCompiler"),
    plugin("Plugins/AssetPlugin"),
    plugin("Plugins/VersionPlugin"),

    // Base and protocol
    library("Base/MillraceBase", "CMillrace", .alwaysOptimized),
    library("Base/MillraceRegex", "CMillraceRegex"),
    library("Base/MillraceConfig", "MillraceRegex", .unoptimized),
    library("Base/MillraceNet", "CMillrace CMillraceTLS"),
    library("Base/MillraceHTTP", "CMillraceTLS CMillraceHTTP MillraceNet"),
    library("Formats/MillraceColumns", "CMillrace", .alwaysOptimized, .uncheckedExclusivity),
    library("Formats/MillraceFormats", "MillraceColumns", .alwaysOptimized),
    library("Formats/MillraceSchemas", "MillraceRegex MillraceFormats"),
    library("Base/MillraceCurl", "CMillraceCurl CMillraceTLS MillraceNet"),
    library("Base/AWSWire", "CMillraceCurl CMillraceTLS MillraceCurl MillraceFormats"),
    library("Protocol/MillraceCoreProtocol", "", .schemas),
    library("Protocol/MillraceProtocol", "MillraceCoreProtocol", .schemas, .unoptimized),
    library("Protocol/BrokerProtocol", "MillraceProtocol", .schemas),
    library("Protocol/UnservedProtocol", "MillraceProtocol", .schemas, .unoptimized),
    library("Protocol/MillraceRecords", "CMillrace CMillraceCodecs", .alwaysOptimized),
    library("Base/MillraceAuth", "CMillraceTLS MillraceRegex MillraceProtocol"),

    // Client
    library("Client/MillraceClientCore", "@wire"),
    library("Client/MillraceClientIO", "@wire MillraceAuth MillraceConfig MillraceNet MillraceClientCore"),
    library("Client/MillraceClient", "@wire MillraceAuth MillraceConfig MillraceNet MillraceClientCore MillraceClientIO", .unoptimized),

    // Formats, streams and connectors
    library("Client/MillraceSchemaClient", "MillraceNet MillraceCurl MillraceFormats MillraceSchemas"),
    library("Streams/MillraceStreams", "CMillrace MillraceFormats"),
    library("Streams/MillraceStreamCore", "@wire MillraceClientCore MillraceStreams"),
    library("Streams/MillraceRuntime", "@client MillraceStreams MillraceStreamCore"),
    library("Connectors/MillraceConnectors", "CMillrace CMillraceBzip2 CMillraceCodecs MillraceRecords MillraceStreams"),
    library("Connectors/MillracePostgres", "CMillracePostgres MillraceStreams"),
    library("Connectors/MillraceSQLite", "CMillraceSQLite MillraceStreams MillraceConnectors"),
    library("Connectors/MillraceSchemaFormats", "MillraceNet MillraceSchemas MillraceSchemaClient MillraceStreams"),
    library("Connectors/MillraceAWS", "CMillraceCurl CMillraceTLS AWSWire MillraceStreams MillraceConnectors"),
    library("Connectors/MillraceIceberg", "MillraceNet MillraceCurl MillraceSchemas MillraceStreams MillraceConnectors MillraceAWS"),
    library("Streams/Millrace", "@client MillraceStreams MillraceConnectors MillraceRuntime"),
    library("Streams/MillraceKernels", "CMillrace CMillraceKernels", .alwaysOptimized),
    library("Streams/MillraceML", "MillraceKernels MillraceStreams"),
    library("Streams/MillraceGraph", "MillraceKernels MillraceStreams"),
    library("Streams/MillraceRocksDB", "CMillraceRocksDB MillraceStreams"),
    library("Streams/MillraceTestKit", "MillraceClientCore MillraceStreams MillraceStreamCore Millrace"),

    // Broker
    library("Broker/Storage", "CMillrace @wire BrokerProtocol"),
    library("Broker/Raft", "@wire BrokerProtocol", .alwaysOptimized),
    library("Broker/Metadata", "MillraceAuth MillraceProtocol BrokerProtocol"),
    library("Broker/Replication", "@wire Storage Metadata"),
    library("Broker/Coordinators", "MillraceRegex @wire BrokerProtocol Metadata"),
    library("Broker/Settings", "@wire MillraceAuth MillraceConfig Storage Metadata"),
    library("Broker/Broker", "MillraceRegex @cores BrokerProtocol MillraceClientCore"),
    library("Broker/Simulator", "@cores BrokerProtocol MillraceClientCore Broker MillraceStreams MillraceStreamCore"),
    library("Broker/Server", "CMillrace @cores MillraceConfig MillraceNet MillraceHTTP MillraceCurl AWSWire Broker"),

    // SQL
    library("SQL/SQLValues", "CMillracePCRE MillraceRegex MillraceColumns"),
    // SQLEngine also compiles Spark/SparkFunctions and Spark/SparkOperators, through links, so that they can inline its accessors.
    library("SQL/SQLEngine", "CMillrace CMillracePCRE CMillraceTLS @schemas MillraceStreams MillraceML MillraceGraph SQLValues", .uncheckedExclusivity),
    library("SQL/SQLLanguage", "SQLValues SQLEngine", .unoptimized, .directMetadata),
    library("SQL/SQLPython", "CMillrace MillraceStreams @sql", .python),
    library("SQL/SQLConnectors", "@client MillraceHTTP @schemas MillraceStreams MillraceConnectors MillracePostgres MillraceSQLite MillraceAWS MillraceIceberg @sql SQLPython"),
    library("Streams/PeerSockets", "CMillrace CMillraceTLS MillraceNet"),
    library("Streams/LaneHost", "MillraceNet @lanes MillraceGraph SQLValues"),
    library("SQL/QueryHost", "CMillrace @client @lanes LaneHost MillraceGraph MillraceRocksDB @sql SQLPython SQLConnectors"),
    library("SQL/SQLRuntime", "CMillrace @client @lanes LaneHost Millrace MillraceGraph @sql SQLPython SQLConnectors QueryHost"),

    // Spark Connect
    library("Spark/SparkWire", "CMillrace CMillraceHTTP2 MillraceSchemas SQLValues", .directMetadata),
    library("Spark/SparkPlans", "MillraceStreams @sql SparkWire", .unoptimized, .directMetadata),
    library("Spark/SparkRuntime", "CMillrace CMillraceTLS @client @lanes LaneHost PeerSockets MillraceGraph MillraceConnectors @sql SQLConnectors SQLPython QueryHost SparkWire SparkPlans", .testable, .directMetadata),
    library("Spark/SparkConnectors", "CMillrace CMillraceTLS @client @lanes LaneHost MillraceConnectors MillracePostgres MillraceSQLite MillraceAWS MillraceIceberg MillraceSchemas @sql SQLConnectors SQLPython QueryHost @spark", .directMetadata),
    library("Spark/SparkKernels", "CMillraceLBFGS MillraceKernels MillraceStreams MillraceML SQLValues SQLEngine", .uncheckedExclusivity),
    library("Spark/SparkML", "MillraceStreams @sql @spark SparkConnectors SparkKernels", .assets, .unoptimized),
    library("Spark/SparkServer", "CMillrace CMillraceCodecs @client MillraceFormats MillraceStreams MillraceStreamCore MillraceML @sql SQLPython LaneHost QueryHost SparkKernels SparkML @spark SparkConnectors", .unoptimized, .directMetadata),
    program("Tools/SQLShell", named: "millrace-sql", "CMillraceEdit @client @sql LaneHost QueryHost SQLRuntime SparkServer", .version, .unoptimized, .directMetadata, .exportsSymbols),

    // Schema registry
    library("Registry/RegistryCore", "CMillraceProtobuf CMillraceTLS MillraceRegex MillraceFormats MillraceSchemas"),
    program("Registry/RegistryServer", named: "millrace-registry", "@client MillraceHTTP MillraceFormats RegistryCore"),

    // Workers and tools
    library("Streams/Workers", "CMillrace @client @lanes MillraceConfig MillraceHTTP PeerSockets Settings", .unoptimized),
    library("Tools/Deployment", "CMillrace MillraceProtocol MillraceAuth MillraceNet Storage Metadata Settings Server", .assets, .unoptimized),
    library("Tools/OperationsCore", "@client MillraceConfig MillraceSchemaClient MillraceStreams"),
    library("Tools/Operations", "@client @lanes MillraceSchemaClient Workers OperationsCore", .unoptimized),
    library("Tools/CommandIO", "@client MillraceSchemaClient Storage Metadata Settings OperationsCore"),
    library("Tools/Console", "CMillrace CMillraceTLS @client MillraceHTTP MillraceSchemaClient MillraceStreams Settings Workers @operations", .assets, .unoptimized),
    program(
        "Tools/CLI", named: "millrace",
        "@client @lanes MillraceSchemaClient Storage Raft Metadata Settings Broker Server Workers Deployment @operations Console CommandIO",
        .version, .assets, .unoptimized),
    program("Tools/SimulatorProgram", named: "millrace-simulate", "Broker Simulator MillraceStreamCore", .unoptimized),

    // Jobs, with what each needs in addition to the Millrace product
    job("Examples/WordCount"),
    job("Examples/RoutesByWeek"),
    job("Examples/NetworkWordCount"),
    job("Examples/AdAttribution", "MillraceRocksDB"),
    job("Examples/EnrichOrders", "MillraceRocksDB"),
    job("Examples/UserSessions", "MillraceRocksDB"),
    job("Examples/PaymentTimeouts", "MillraceRocksDB"),
    job("Examples/FilesToDatabase", "MillracePostgres MillraceSQLite"),
    job("Examples/KinesisToFiles", "MillraceAWS"),
    job("Examples/ClusterPoints", "MillraceML"),
    job("Examples/TrainClassifier", "MillraceML"),
    job("Examples/GraphRanks", "MillraceGraph"),
    job("Tests/PoolTestJob", "MillraceRocksDB"),
    job("Tests/ConnectorTestJob", "MillraceSchemaFormats MillracePostgres MillraceSQLite MillraceAWS MillraceIceberg"),
    job("Benchmarks/stream/EventWindows"),
    job("Benchmarks/stream/OperatorCosts", "MillraceRecords MillraceClientCore MillraceStreamCore"),
    job("Benchmarks/state/StateBench", "MillraceRocksDB"),
    job("Benchmarks/connectors/ConnectorBench", "MillracePostgres"),
    job("Benchmarks/analytics/LearningBench", "MillraceML MillraceClientCore MillraceStreamCore"),
    job("Benchmarks/analytics/GraphBench", "MillraceGraph MillraceClientCore MillraceStreamCore"),

    // Tests
    .target(name: "TestSupport", dependencies: ["MillraceBase"], path: "Tests/TestSupport", swiftSettings: settings([.unoptimized])),
    tests("MillraceBaseTests", "MillraceRegex"),
    tests("MillraceNetTests", "CMillrace CMillraceTLS MillraceNet MillraceHTTP"),
    tests("MillraceProtocolTests", "@wire BrokerProtocol UnservedProtocol", exclude: ["Vectors", "clients"]),
    tests("MillraceRecordsTests", "CMillrace MillraceRecords"),
    tests("MillraceAuthTests", "MillraceProtocol MillraceAuth"),
    tests("MillraceClientCoreTests", "@wire MillraceClientCore"),
    tests("MillraceClientTests", "@client"),
    tests("MillraceFormatsTests", "MillraceFormats"),
    tests("MillraceSchemasTests", "MillraceFormats MillraceSchemas"),
    tests("MillraceStreamsTests", "CMillrace @testKit MillraceProtocol MillraceRocksDB"),
    tests("MillraceRocksDBTests", "@wire MillraceClientCore MillraceStreams MillraceStreamCore MillraceRocksDB"),
    tests("MillraceConnectorsTests", "@testKit MillraceConnectors MillracePostgres MillraceSQLite MillraceAWS"),
    tests("MillracePostgresTests", "MillraceStreams MillracePostgres", exclude: ["Samples"]),
    tests("MillraceIcebergTests", "MillraceStreams MillraceConnectors MillraceAWS MillraceIceberg", exclude: ["README.md", "Samples"]),
    tests("MillraceMLTests", "MillraceKernels @testKit MillraceML"),
    tests("MillraceGraphTests", "@testKit MillraceGraph"),
    tests("StorageTests", "@wire Storage"),
    tests("RaftTests", "@wire BrokerProtocol Raft", optimized: true),
    tests("MetadataTests", "MillraceAuth MillraceProtocol BrokerProtocol Metadata"),
    tests("ReplicationTests", "@wire Storage Metadata Replication"),
    tests("CoordinatorsTests", "@wire BrokerProtocol Metadata Coordinators"),
    tests("SettingsTests", "MillraceAuth MillraceProtocol Metadata Settings"),
    tests("BrokerTests", "@cores BrokerProtocol Broker"),
    tests("SimulatorTests", "Broker Simulator MillraceStreamCore"),
    tests("ServerTests", "@client BrokerProtocol MillraceHTTP Storage Settings Broker Server Deployment"),
    tests("SQLTests", "MillraceClientCore MillraceStreams MillraceStreamCore MillraceML MillraceGraph @sql SQLConnectors LaneHost QueryHost SQLRuntime", exclude: ["Cases"]),
    tests("SparkTests", "MillraceRecords MillraceClientCore MillraceSchemas MillraceStreams MillraceStreamCore @sql SQLConnectors LaneHost QueryHost @spark SparkConnectors", exclude: ["Plans"]),
    tests("RegistryCoreTests", "MillraceFormats MillraceSchemas RegistryCore", exclude: ["README.md", "Cases", "Samples"]),
    tests("WorkersTests", "MillraceAuth MillraceConfig MillraceNet Settings Server Workers Deployment"),
    tests("ConsoleTests", "@client MillraceHTTP MillraceStreams MillraceStreamCore Workers @operations Console"),
    tests("ExecutableTests", "@client BrokerProtocol"),
]

// The executables have no declared product. SwiftPM creates one only where this package is the root, so a package that
// depends on the client may have targets with the names of the broker's.
let optionalProducts = "MillraceClient MillraceTestKit MillraceRocksDB MillracePostgres MillraceSQLite MillraceAWS MillraceIceberg MillraceML MillraceGraph MillraceSchemaFormats"
// SwiftPM recompiles a job only for changes to the modules that a product lists. `@job` must therefore name every module
// whose inlinable code reaches a job.
let products: [Product] =
    [.library(name: "Millrace", targets: expand("@job"))] + expand(optionalProducts).map { .library(name: $0, targets: [$0]) }

let package = Package(name: "millrace", products: products, targets: targets, cxxLanguageStandard: .cxx17)

// An installed copy has only the targets that jobs are compiled against (deploy/sources).
package.targets.removeAll { !FileManager.default.fileExists(atPath: "\(Context.packageDirectory)/\($0.path ?? "")") }

// MILLRACE_ONLY=name,... keeps only those targets and their dependencies, so that one `swift build` compiles nothing else.
// A name that ends in a slash selects the targets below that directory, and `products` those of the library products.
if let only = Context.environment["MILLRACE_ONLY"], !only.isEmpty {
    var needed: Set<String> = []
    var pending = only.split(separator: ",").flatMap { name -> [String] in
        if name == "products" { return expand("@job \(optionalProducts)") }
        return package.targets.filter { $0.name == name || (name.hasSuffix("/") && $0.path?.hasPrefix(name) == true) }.map(\.name)
    }
    while let name = pending.popLast() {
        guard needed.insert(name).inserted, let target = package.targets.first(where: { $0.name == name }) else { continue }
        for case .byNameItem(let name, _) in target.dependencies { pending.append(name) }
        for case .plugin(let name, _) in target.plugins ?? [] { pending.append(name) }
    }
    package.targets.removeAll { !needed.contains($0.name) }
    package.products = []
}

/// Splits a list of modules and replaces each `@group` with its members.
func expand(_ list: String) -> [String] {
    let groups = [
        "@wire": "MillraceProtocol MillraceRecords",
        "@client": "@wire MillraceAuth MillraceNet MillraceClientCore MillraceClient",
        "@cores": "@wire MillraceAuth Storage Raft Metadata Replication Coordinators Settings",
        "@lanes": "MillraceStreams MillraceStreamCore MillraceRuntime",
        "@schemas": "MillraceSchemas MillraceSchemaClient MillraceSchemaFormats",
        "@sql": "SQLValues SQLEngine SQLLanguage",
        "@spark": "SparkWire SparkPlans SparkRuntime",
        "@job": "Millrace MillraceStreams MillraceConnectors MillraceFormats MillraceColumns MillraceBase",
        "@operations": "OperationsCore Operations",
        "@testKit": "MillraceRecords MillraceClientCore MillraceStreams MillraceStreamCore Millrace MillraceTestKit",
    ]
    return list.split(separator: " ").map(String.init).flatMap { groups[$0].map(expand) ?? [$0] }
}

/// How a target differs from the default. Some options use unsafe flags, which SwiftPM accepts in a dependency from tools
/// version 6.2.
enum Option {
    /// Generates Swift from the files in `Schemas`.
    case schemas
    /// Embeds the files in `Assets`.
    case assets
    /// Embeds the package `Sources/Python/_millrace`.
    case python
    /// Generates the commit id and the build time for `--version`.
    case version
    /// Skips the optimizer in release builds, for code that never handles records.
    case unoptimized
    /// Keeps the optimizer in the quick build, for small modules that loop over bytes or over simulated events.
    case alwaysOptimized
    /// Refers to generic types directly in release builds, for code that runs when a query starts. Otherwise the runtime
    /// parses each type's name at its first use, and searches all conformances of the executable for its arguments.
    case directMetadata
    /// Omits the checks for overlapping access in release builds, for small classes that are accessed for every row.
    case uncheckedExclusivity
    /// Keeps the dynamic symbol table, from which a job's crash report takes the names of functions.
    case exportsSymbols
    /// Links the Swift runtime statically.
    case staticRuntime
    /// Allows `@testable import` in release builds.
    case testable
}

/// The quick build is the release configuration without the optimizer. `.ci/build --quick` gives it its own directory.
func isQuick() -> Bool { Context.environment["MILLRACE_QUICK"] == "1" }

/// Complete concurrency checking and no warnings for every Swift target, plus the flags of `options`. A release build has
/// only the debug information that backtraces need; the rest would double the size of the executables.
func settings(_ options: [Option]) -> [SwiftSetting] {
    let release = BuildSettingCondition.when(configuration: .release)
    let isOptimized = isQuick() ? options.contains(.alwaysOptimized) : !options.contains(.unoptimized)
    return [
        .swiftLanguageMode(.v6),
        .enableUpcomingFeature("ExistentialAny"),
        .enableUpcomingFeature("InternalImportsByDefault"),
        .enableUpcomingFeature("MemberImportVisibility"),
        .enableUpcomingFeature("NonisolatedNonsendingByDefault"),
        .enableExperimentalFeature("Lifetimes"),
        .treatAllWarnings(as: .error),
        .unsafeFlags(["-Xfrontend", "-gline-tables-only"], release),
    ]
        + (isOptimized ? [] : [.unsafeFlags(["-Onone"], release)])
        + options.compactMap { option -> SwiftSetting? in
            switch option {
            case .version: isQuick() ? .define("MILLRACE_QUICK") : nil
            case .directMetadata: .unsafeFlags(["-Xfrontend", "-disable-concrete-type-metadata-mangled-name-accessors"], release)
            case .uncheckedExclusivity: .unsafeFlags(["-enforce-exclusivity=unchecked"], release)
            case .staticRuntime: .unsafeFlags(["-static-stdlib"])
            case .testable: .unsafeFlags(["-enable-testing"], release)
            case .schemas, .assets, .python, .unoptimized, .alwaysOptimized, .exportsSymbols: nil
            }
        }
}

func plugins(_ options: [Option]) -> [Target.PluginUsage] {
    let names: [Option: String] = [.schemas: "SchemaPlugin", .assets: "AssetPlugin", .python: "AssetPlugin", .version: "VersionPlugin"]
    return options.compactMap { names[$0] }.map { .plugin(name: $0) }
}

func name(_ path: String) -> String { URL(fileURLWithPath: path).lastPathComponent }

/// A row that names a module also depends on the module that it re-exports.
func dependencies(_ list: String) -> [Target.Dependency] {
    let reexported = [
        "MillraceStreams": "MillraceFormats", "MillraceFormats": "MillraceColumns", "SQLValues": "MillraceColumns",
        "MillraceProtocol": "MillraceCoreProtocol", "MillraceClient": "MillraceClientIO",
    ]
    var names = expand(list)
    while let missing = names.compactMap({ reexported[$0] }).first(where: { !names.contains($0) }) { names.append(missing) }
    return names.map { .byName(name: $0) }
}

func c(_ path: String, links libraries: String? = nil) -> Target {
    .target(name: name(path), path: "Sources/\(path)", linkerSettings: libraries.map { expand($0).map { .linkedLibrary($0) } })
}

func system(_ path: String, apt: String, pkgConfig: String? = nil) -> Target {
    .systemLibrary(name: name(path), path: "Sources/\(path)", pkgConfig: pkgConfig, providers: [.apt(expand(apt))])
}

func plugin(_ path: String, _ tools: String = "") -> Target {
    .plugin(name: name(path), capability: .buildTool(), dependencies: dependencies(tools), path: "Sources/\(path)")
}

func library(_ path: String, _ imports: String = "", _ options: Option...) -> Target {
    let inputs: [Option: String] = [.schemas: "Schemas", .assets: "Assets"]
    return .target(
        name: name(path), dependencies: dependencies(name(path) == "MillraceBase" ? imports : "MillraceBase \(imports)"),
        path: "Sources/\(path)", exclude: options.compactMap { inputs[$0] }, swiftSettings: settings(options),
        plugins: plugins(options))
}

/// Executables that are built on Debian 12 also run on other distributions. Other hosts build for themselves.
func isPortable() -> Bool { (try? String(contentsOfFile: "/etc/debian_version", encoding: .utf8))?.hasPrefix("12.") == true }

func program(_ path: String, named name: String, _ imports: String, _ options: Option...) -> Target {
    let portable = ["-Xclang-linker", "--config=\(Context.packageDirectory)/Sources/C/CMillracePortable/link.cfg"]
    let exports = options.contains(.exportsSymbols) ? [] : ["-Xlinker", "--no-export-dynamic"]
    return .executableTarget(
        name: name, dependencies: dependencies("MillraceBase \(imports) \(isPortable() ? "CMillracePortable" : "")"),
        path: "Sources/\(path)", exclude: options.contains(.assets) ? ["Assets"] : [],
        swiftSettings: settings(options + [.staticRuntime]),
        linkerSettings: [.unsafeFlags(["-static-stdlib"] + exports + (isPortable() ? portable : []))], plugins: plugins(options))
}

func job(_ path: String, _ imports: String = "") -> Target {
    .executableTarget(name: name(path), dependencies: dependencies("@job \(imports)"), path: path, swiftSettings: settings([]))
}

/// Optimizing a test target takes longer than it saves, unless the target contains a simulator.
func tests(_ name: String, _ imports: String = "", exclude: [String] = [], optimized: Bool = false) -> Target {
    .testTarget(
        name: name, dependencies: dependencies("MillraceBase TestSupport \(imports)"), path: "Tests/\(name)", exclude: exclude,
        swiftSettings: settings(optimized ? [.alwaysOptimized] : [.unoptimized]))
}
