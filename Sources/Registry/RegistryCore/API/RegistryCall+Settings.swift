internal import MillraceBase

/// `/config` and `/mode`, for one subject or the whole registry.
extension RegistryCall {
    /// The request and response of PUT `/config`.
    private struct ConfigUpdate: Codable {
        var compatibility: String?
        var compatibilityLevel: String?
        var normalize: Bool?
    }

    /// The request of PUT `/mode`.
    private struct ModeUpdate: Decodable {
        let mode: String
    }

    private var effectiveConfig: RegistryRecord.Setting {
        .init(compatibilityLevel: state.level(of: scope), normalize: state.normalizes(scope))
    }

    private var usesDefault: Bool { scope == nil || request.flag("defaultToGlobal") }

    func requireWritable() throws(RegistryFailure) {
        guard state.mode(of: scope) == .readOnly else { return }
        let what = scope.map { "Subject '\($0)'" } ?? "The registry"
        throw RegistryFailure(42205, "\(what) is in READONLY mode; change it with PUT /mode")
    }

    func config() throws(RegistryFailure) -> RegistryDecision {
        guard usesDefault || state.ownConfig(of: scope) != nil else {
            throw RegistryFailure(
                40408, "Subject '\(subject)' does not have subject-level compatibility configured")
        }
        return RegistryDecision(effectiveConfig)
    }

    func setConfig() throws(RegistryFailure) -> RegistryDecision {
        let update = try request.decode(ConfigUpdate.self)
        for (name, value) in JSONTree(request.body[...], depthMax: 100)?.members ?? []
        where !["compatibility", "compatibilityLevel", "normalize"].contains(name.value) {
            guard case .null = value else { throw .unsupported("The setting \(name.value)") }
        }
        let name = update.compatibility ?? update.compatibilityLevel
        let level = name.flatMap { CompatibilityLevel(rawValue: $0.uppercased()) }
        guard level != nil || name == nil && update.normalize != nil else {
            let levels = CompatibilityLevel.allCases.map(\.rawValue).joined(separator: ", ")
            throw RegistryFailure(42203, "Invalid compatibility level; use one of \(levels)")
        }
        try requireWritable()
        let old = state.ownConfig(of: scope)
        let new = RegistryRecord.Setting(
            compatibilityLevel: level ?? old?.compatibilityLevel,
            normalize: update.normalize ?? old?.normalize)
        return RegistryDecision(
            ConfigUpdate(compatibility: level?.rawValue, normalize: update.normalize),
            writing: [RegistryRecord("CONFIG", subject: scope, new)])
    }

    func deleteConfig() throws(RegistryFailure) -> RegistryDecision {
        guard scope == nil || state.ownConfig(of: scope) != nil else { throw .noSubject(subject) }
        try requireWritable()
        return RegistryDecision(
            effectiveConfig, writing: [RegistryRecord("CONFIG", subject: scope, nil)])
    }

    func mode() throws(RegistryFailure) -> RegistryDecision {
        guard usesDefault || state.ownMode(of: scope) != nil else {
            throw RegistryFailure(
                40409, "Subject '\(subject)' does not have subject-level mode configured")
        }
        return RegistryDecision(["mode": state.mode(of: scope)])
    }

    func setMode() throws(RegistryFailure) -> RegistryDecision {
        guard let mode = Mode(rawValue: try request.decode(ModeUpdate.self).mode.uppercased())
        else { throw RegistryFailure(42204, "Invalid mode; use READWRITE, READONLY or IMPORT") }
        if mode == .importing, state.mode(of: scope) != .importing, !request.flag("force") {
            let versions = scope.map { state.versions(of: $0) } ?? Array(state.uses.values.joined())
            guard versions.allSatisfy(\.isDeleted) else {
                throw RegistryFailure(42205, "Schemas already exist; add force=true to import more")
            }
        }
        return RegistryDecision(
            ["mode": mode], writing: [RegistryRecord("MODE", subject: scope, .init(mode: mode))])
    }

    func deleteMode() throws(RegistryFailure) -> RegistryDecision {
        guard scope == nil || state.ownMode(of: scope) != nil else { throw .noSubject(subject) }
        return RegistryDecision(
            ["mode": state.mode(of: scope)], writing: [RegistryRecord("MODE", subject: scope, nil)])
    }
}
