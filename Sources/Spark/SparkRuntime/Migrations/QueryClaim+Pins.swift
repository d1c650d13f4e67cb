internal import SQLEngine
internal import SQLLanguage
internal import SQLValues

// The claims of 0.5.0 and earlier have no pins.
extension QueryClaim {
    private static let passesOfPreviousRelease: [OptimizerPass] = [
        .commonConditions, .watermarkFilters, .earlyLimits,
    ]

    /// The pins with which the checkpoint has run. The query's next claim stores them.
    /// - Parameters:
    ///   - relation: The query, before it is planned.
    ///   - name: The checkpoint's name for messages.
    func migratedPins(
        of relation: Relation, _ settings: QuerySettings, name: String, warn: (String) -> Void
    ) -> Pins {
        var pins = Pins()
        pins.passes = Self.passesOfPreviousRelease
        pins[.sparkTypes] = "false"
        pins[.jdbcTimeRule] = "instant"
        pins[.replacedServers] = "all"

        if hasDriverTimes == nil {
            pins[.mysqlTimeRule] = "instant"
            pins[.indexDates] = "epoch_millis"
        }
        guard isReleased != false else { return pins }

        let outputs = [QueryPlan.Output(relation, into: nil)]
        if Planner.canFactor(outputs) { pins.passes.removeAll { $0 == .commonConditions } }
        if Self.filtersChangeStates(of: outputs, settings, passes: pins.passes) {
            pins.passes.removeAll { $0 == .watermarkFilters }
        }

        if hasState {
            warn(
                "the checkpoint \(name) is from Millrace 0.4.0 or earlier, where some functions "
                    + "differed from Spark's for emojis and for decimals of over 34 digits; the "
                    + "state of such a key stays, and new rows start a group with Spark's key")
        }
        return pins
    }

    private static func filtersChangeStates(
        of outputs: [QueryPlan.Output], _ settings: QuerySettings, passes: [OptimizerPass]
    ) -> Bool {
        func outline(_ passes: [OptimizerPass]) -> [String]? {
            var settings = settings
            settings.streamPlanning.passes = passes
            return (try? Planner.plan(outputs, settings: settings))?.stateOutline
        }

        guard let stored = outline(passes.filter { $0 != .watermarkFilters }) else { return false }
        return stored != outline(passes)
    }

    /// During a rolling upgrade, a worker of 0.5.0 can still take the query over.
    mutating func describePinsToPreviousRelease() {
        isReleased = !Self.passesOfPreviousRelease.allSatisfy { pins?.passes.contains($0) == true }
        hasDriverTimes = pins?[.mysqlTimeRule] == "driver" ? true : nil
    }
}

extension TriggerLog {
    /// Before 0.5.0, `subscribePattern` had to match a whole name.
    mutating func migratePatterns() {
        for index in sources.indices where sources[index].name.hasPrefix("SubscribePattern[") {
            sources[index].searchesNames = sources[index].searchesNames ?? false
        }
    }
}
