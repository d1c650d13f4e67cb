internal import MillraceConfig

// Reads the given settings one by one, and collects their problems.
extension ServerConfig {
    /// What is reported once for all settings.
    private struct Summary {
        var unused: Set<String> = []
        /// Removed settings, by the reason why they are harmless.
        var removed: [String: Set<String>] = [:]
    }

    /// Stores each valid setting, and adds a problem for each other one.
    mutating func read(_ given: [GivenSetting], environment: [String: String]) {
        let provided = ProvidedSettings(given, environment: environment, warnings: &warnings)
        problems += provided.problems
        var summary = Summary()
        for entry in provided.entries where problems.count <= ProblemList.limit {
            let key = ListenerKey(entry.setting.key)
            guard let row = ConfigTable.broker[key.name] else {
                readUnknown(entry.setting, &summary)
                continue
            }
            do throws(ConfigError) {
                try entry.setting.refuseLiteralDirectory()
                if let problem = entry.problem { throw ConfigError(problem) }
                store(try entry.setting.parsed(as: row, warnings: &warnings), for: key)
            } catch {
                problems.append(error.description)
                rejectedKeys.insert(key.name)
                continue
            }
            if row.documentation == nil { summary.unused.insert(entry.setting.key) }
            if !row.isSensitive, !entry.setting.replacements.isEmpty {
                redaction.add(entry.setting)
                if key.listener == nil { providedKeys.insert(key.name) }
            }
        }
        for (reason, keys) in summary.removed.sorted(by: { $0.key < $1.key }) {
            let names = keys.sorted().joined(separator: ", ")
            warnings.append("removed from Kafka and ignored: \(names); \(reason)")
        }
        if !summary.unused.isEmpty {
            let names = summary.unused.sorted().joined(separator: ", ")
            warnings.append("accepted, but not used by this version: \(names)")
        }
    }

    private mutating func store(_ value: ConfigValue, for key: ListenerKey) {
        if let listener = key.listener {
            ofListeners[listener, default: [:]][key.nameInListener] = value
        } else {
            explicit[key.name] = value
        }
    }

    private mutating func readUnknown(_ setting: GivenSetting, _ summary: inout Summary) {
        switch RemovedKeys.verdict(on: setting.key, value: setting.value) {
        case .harmless(let reason)?:
            summary.removed[reason, default: []].insert(setting.key)
        case .refused(let fix)?:
            problems.append("\(setting.origin): \(setting.key) was removed from Kafka: \(fix)")
        case nil:
            problems.append(setting.unknown(in: .broker).description)
            let meant = ConfigTable.broker.nearestName(to: ListenerKey(setting.key).name)
            if let meant { rejectedKeys.insert(meant) }
        }
    }
}
