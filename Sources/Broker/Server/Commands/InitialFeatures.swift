internal import Metadata
internal import Settings

/// The feature levels of a new cluster, from `--release-version` and `--feature`.
package struct InitialFeatures: Sendable {
    /// The releases of Kafka with the `metadata.version` of their IV0. Each IV adds one.
    private static let releases: [(name: String, first: Int16, last: Int16)] = [
        ("3.3", 4, 7), ("3.4", 8, 8), ("3.5", 9, 11), ("3.6", 12, 14), ("3.7", 15, 19),
        ("3.8", 20, 20), ("3.9", 21, 21), ("4.0", 22, 25), ("4.1", 26, 27), ("4.2", 28, 29),
        ("4.3", 30, 30),
    ]
    private static let metadata = ClusterImage.metadataVersion
    private static let eligibleLeaders = "eligible.leader.replicas.version"
    /// The `metadata.version` from which a new cluster has each feature.
    private static let enabledFrom: [String: Int16] = [
        "group.version": 22, "transaction.version": 24, eligibleLeaders: 26, "share.version": 28,
    ]
    private static let unsupported = ["streams.version"]

    /// The levels that differ from the defaults or were given explicitly.
    package private(set) var levels: [String: Int16] = [:]

    package init() {}

    /// - Parameter features: the names and values of `--feature`.
    package init(
        release: String?, features: [(key: String, value: String)]
    ) throws(CommandError) {
        for (name, text) in features {
            let level = try Self.level(text, of: name)
            guard levels.updateValue(level, forKey: name) == nil else {
                throw .usage("--feature \(name) was given more than once")
            }
        }
        if let release {
            guard levels[Self.metadata] == nil else {
                throw .usage("--release-version cannot be used with --feature \(Self.metadata)")
            }
            levels[Self.metadata] = try Self.metadataVersion(of: release)
        }
        guard let version = levels[Self.metadata] else { return }
        for (name, first) in Self.enabledFrom where version < first && levels[name] == nil {
            levels[name] = 0
        }
        if levels[Self.eligibleLeaders] == 1, version < 23 {
            throw .usage("\(Self.eligibleLeaders)=1 requires release version 4.0-IV1 or later")
        }
    }

    private static func level(_ text: String, of name: String) throws(CommandError) -> Int16 {
        if unsupported.contains(name) {
            guard Int16(text) == 0 else {
                throw .usage(
                    "--feature \(name)=\(text) is not supported: use 0, or remove the flag")
            }
            return 0
        }
        let known = Bootstrap.supportedFeatures.filter { !unsupported.contains($0.name) }
        guard let range = known.first(where: { $0.name == name })?.levels else {
            let names = known.map(\.name).joined(separator: ", ")
            throw .usage("--feature \(name) is not a feature: use one of \(names)")
        }
        guard let level = Int16(text), range.contains(level) else {
            throw .usage(
                "--feature \(name)=\(text) is not supported: use a level from "
                    + "\(range.lowerBound) to \(range.upperBound)")
        }
        return level
    }

    /// Reads `4.0`, `4.0.1` or `4.0-IV2`.
    private static func metadataVersion(of text: String) throws(CommandError) -> Int16 {
        let name = text.split(separator: ".").prefix(2).joined(separator: ".")
        for release in releases {
            if name == release.name { return release.last }
            let levels = max(release.first, releases[0].last)...release.last
            let level = levels.first { name == "\(release.name)-IV\($0 - release.first)" }
            if let level { return level }
        }
        throw .usage(
            "--release-version \(text) is not supported: use a Kafka release from "
                + "\(releases[0].name) to \(releases[releases.count - 1].name), or remove the flag")
    }

    /// The features that are below their default level, as `name=level`.
    package var reduced: [String] {
        Bootstrap.supportedFeatures.compactMap { name, range in
            guard Self.enabledFrom[name] != nil, let level = levels[name], level < range.upperBound
            else { return nil }
            return "\(name)=\(level)"
        }
    }

    /// `kraft.version` follows from the kind of quorum, so `--feature` can only confirm it.
    func checkQuorum(
        _ controllers: InitialControllers?, _ settings: NodeSettings
    ) throws(CommandError) {
        guard let level = levels["kraft.version"], settings.roles.contains(.controller) else {
            return
        }
        let isDynamic = controllers != nil && settings.quorum.voters.isEmpty
        guard isDynamic != (level == 1) else { return }
        throw .usage(
            isDynamic
                ? "--feature kraft.version=0 selects a static quorum: set controller.quorum.voters "
                    + "instead of --standalone, --initial-controllers or --no-initial-controllers"
                : "--feature kraft.version=1 selects a dynamic quorum: use --standalone, "
                    + "--initial-controllers or --no-initial-controllers, without "
                    + "controller.quorum.voters")
    }
}
