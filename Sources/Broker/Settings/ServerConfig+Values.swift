// Checks of static values that their types do not cover.
extension ServerConfig {
    /// Keys that set the same thing. The first one that is set applies.
    private static let alternatives = [
        ["log.dirs", "log.dir"],
        ["log.retention.ms", "log.retention.minutes", "log.retention.hours"],
        ["log.roll.ms", "log.roll.hours"], ["log.roll.jitter.ms", "log.roll.jitter.hours"],
        ["log.flush.interval.ms", "log.flush.scheduler.interval.ms"],
    ]

    /// Adds a problem for each value that cannot apply, and a warning for each without an effect.
    mutating func checkValues() {
        checkLogTimes()
        checkIntervals()
        checkConnectionOverrides()

        let assignors = ConsumerGroupConfig.assignorsKey
        if let entry = list(assignors).first(where: { ConsumerGroupConfig.assignor($0) == nil }) {
            problems.append("\(assignors): \(entry) is not supported: use uniform or range")
        }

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

    /// The settings without one of them.
    package func removing(_ name: String) -> ServerConfig {
        var config = self
        config.explicit[name] = nil
        return config
    }

    /// The default takes the place of the value, so that later checks do not report it again.
    private mutating func refuse(_ name: String, _ fix: String) {
        guard let value = explicit.removeValue(forKey: name) else { return }
        problems.append("\(name)=\(value.text) is not valid: \(fix)")
    }

    private mutating func require(_ name: String, atLeast least: Int64) {
        if integer(name) ?? least < least { refuse(name, "use \(least) or more") }
    }

    private mutating func checkLogTimes() {
        for name in ["log.retention.ms", "log.retention.minutes", "log.retention.hours"]
        where integer(name) == 0 {
            refuse(name, "it would delete all records; use -1 for no limit, or a positive value")
        }
        require("log.roll.ms", atLeast: 1)
        require("log.roll.jitter.ms", atLeast: 0)
    }

    private mutating func checkIntervals() {
        for name in ["election", "fetch", "request"] {
            require("controller.quorum.\(name).timeout.ms", atLeast: 1)
        }
        require("broker.heartbeat.interval.ms", atLeast: 1)
        require("broker.session.timeout.ms", atLeast: 2)
        require("group.consumer.session.timeout.ms", atLeast: 2)
        require("replica.lag.time.max.ms", atLeast: 0)

        fit("broker.heartbeat.interval.ms", into: "broker.session.timeout.ms", times: 4)
        fit(
            "group.consumer.heartbeat.interval.ms", into: "group.consumer.session.timeout.ms",
            times: 3)
        fit("replica.fetch.wait.max.ms", into: "replica.lag.time.max.ms", times: 2, mayEqual: true)
    }

    /// Refuses an interval that is too long for its timeout. If only the timeout is set, the
    /// interval's default follows it.
    private mutating func fit(
        _ interval: String, into timeout: String, times: Int, mayEqual: Bool = false
    ) {
        let most = int(timeout) - (mayEqual ? 0 : 1)
        guard int(interval) > most else { return }

        guard explicit[interval] == nil else {
            return refuse(interval, "use \(most) or less, or raise \(timeout)=\(int(timeout))")
        }
        let fitting = min(max(1, int(timeout) / times), most)
        warnings.append("\(interval) is \(fitting), because \(timeout) is \(int(timeout))")
        explicit[interval] = .integer(Int64(fitting))
    }

    private mutating func checkConnectionOverrides() {
        let name = ConnectionLimits.overridesKey
        if ConfigKey.elements(of: text(name) ?? "").contains(where: ConnectionLimits.namesHost) {
            refuse(name, "host names are not resolved; use IP addresses")
        }
    }
}
