// Static values that do not apply as written. Each one is reported and does not stop the start,
// because earlier releases accepted it.
extension ServerConfig {
    /// Keys that set the same thing. The first one that is set applies.
    private static let alternatives = [
        ["log.dirs", "log.dir"],
        ["log.retention.ms", "log.retention.minutes", "log.retention.hours"],
        ["log.roll.ms", "log.roll.hours"], ["log.roll.jitter.ms", "log.roll.jitter.hours"],
        ["log.flush.interval.ms", "log.flush.scheduler.interval.ms"],
    ]

    /// Removes or replaces the values that cannot apply, with a warning for each.
    mutating func resolveIgnoredValues() {
        resolveLogTimes()
        resolveIntervals()
        resolveConnectionOverrides()
        resolveSingleNode()
        resolveConsumerGroups()
        for names in Self.alternatives {
            let given = names.filter { explicit[$0] != nil }
            for name in given.dropFirst() {
                warnings.append("\(name) has no effect because \(given[0]) is set")
            }
        }
        if integer("log.cleaner.threads") == 0 {
            warnings.append(
                "log.cleaner.threads=0 is treated as 1: set log.cleaner.enable=false to disable "
                    + "compaction")
        }
    }

    /// Removes a setting, so that its default applies, and adds a warning.
    package mutating func ignore(_ name: String, because reason: String) {
        guard let value = explicit.removeValue(forKey: name) else { return }
        warnings.append("\(name)=\(value.text) is ignored: \(reason)")
    }

    private mutating func resolveLogTimes() {
        for name in ["log.retention.ms", "log.retention.minutes", "log.retention.hours"]
        where integer(name) == 0 {
            ignore(
                name,
                because: "it would delete all records immediately; use -1 for no limit or a "
                    + "positive value")
        }
        for (name, least) in [("log.roll.ms", Int64(1)), ("log.roll.jitter.ms", 0)]
        where integer(name) ?? least < least {
            ignore(name, because: "it must be at least \(least)")
        }
    }

    private mutating func resolveIntervals() {
        let (heartbeat, session) = ("broker.heartbeat.interval.ms", "broker.session.timeout.ms")
        let quorum = ["election", "fetch", "request"].map { "controller.quorum.\($0).timeout.ms" }
        for name in [heartbeat] + quorum where int(name) < 1 {
            ignore(name, because: "it must be at least 1")
        }
        if int(session) < 2 { ignore(session, because: "it must exceed \(heartbeat)") }
        if int(heartbeat) >= int(session) {
            replace(heartbeat, with: max(1, int(session) / 4), "it must be less than \(session)")
        }
        let (wait, lag) = ("replica.fetch.wait.max.ms", "replica.lag.time.max.ms")
        if int(lag) < 0 { ignore(lag, because: "it must not be negative") }
        if int(wait) > int(lag) { replace(wait, with: int(lag) / 2, "it must not exceed \(lag)") }
    }

    private mutating func resolveConsumerGroups() {
        let heartbeat = "group.consumer.heartbeat.interval.ms"
        let session = "group.consumer.session.timeout.ms"
        if int(session) < 2 { ignore(session, because: "it must exceed \(heartbeat)") }
        if int(heartbeat) >= int(session) {
            replace(heartbeat, with: max(1, int(session) / 3), "it must be less than \(session)")
        }
        let assignors = ConsumerGroupConfig.assignorsKey
        for entry in list(assignors) where ConsumerGroupConfig.assignor(entry) == nil {
            warnings.append(
                "\(assignors): \(entry) is ignored: only uniform and range are supported")
        }
    }

    private mutating func replace(_ name: String, with value: Int, _ reason: String) {
        warnings.append("\(name)=\(int(name)) is ignored and \(value) is used: \(reason)")
        explicit[name] = .integer(Int64(value))
    }

    private mutating func resolveConnectionOverrides() {
        let name = ConnectionLimits.overridesKey
        let entries = ConfigKey.elements(of: text(name) ?? "")
        let named = entries.filter(ConnectionLimits.namesHost)
        guard !named.isEmpty else { return }
        warnings.append(
            "\(name): \(named.joined(separator: ", ")) is ignored: host names are not resolved; "
                + "use IP addresses")
        explicit[name] = .text(entries.filter { !named.contains($0) }.joined(separator: ","))
    }

    /// A node that is its own quorum never connects to its voter address.
    private mutating func resolveSingleNode() {
        let roles = list("process.roles")
        if Set(roles).count == 2, roles.count > 2 {
            warnings.append("process.roles lists a role more than once")
            explicit["process.roles"] = .list(["broker", "controller"])
        }
        let name = "controller.quorum.voters"
        let voters = list(name)
        guard roles.isEmpty || Set(roles).count == 2, voters.count == 1,
            (try? NodeSettings.StaticVoter(voters[0])) == nil,
            let id = voters[0].split(separator: "@").first.flatMap({ Int64($0) }),
            id == integer("node.id") ?? integer("broker.id")
        else { return }
        ignore(name, because: "it is not id@host:port; this node is the only voter")
    }
}
