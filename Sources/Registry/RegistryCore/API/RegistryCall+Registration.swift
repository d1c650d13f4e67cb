internal import MillraceBase

/// Registering, looking up and checking the schema in a request.
extension RegistryCall {
    /// A request's schema, validated and in the form in which it is stored.
    private struct Candidate {
        let document: SchemaDocument
        let content: SchemaContent
        let parsed: ParsedSchema
    }

    /// Detects rules, which must not be dropped silently: they may ask for encryption.
    private struct Rules: Decodable {
        /// Any JSON object.
        struct Present: Decodable {}
        let ruleSet: Present?
    }

    /// The response of `/compatibility`.
    private struct Verdict: Encodable {
        enum CodingKeys: String, CodingKey {
            case isCompatible = "is_compatible"
            case messages, warnings
        }
        let isCompatible: Bool
        let messages: [String]?
        /// Not among the messages, because Confluent's clients take any of those as a refusal.
        let warnings: [String]?
    }

    private var normalizes: Bool { request.flag("normalize") || state.normalizes(subject) == true }

    private func candidate() throws(RegistryFailure) -> Candidate {
        guard try request.decode(Rules.self).ruleSet == nil else { throw .unsupported("ruleSet") }
        let document = try request.decode(SchemaDocument.self)
        var content = document.content
        for (index, reference) in content.references.enumerated() where reference.version == -1 {
            content.references[index].version =
                state.subjects[exact: reference.subject]?.last { !$0.isDeleted }?.version ?? -1
        }
        let parsed = try ParsedSchema(content, in: state)
        return Candidate(
            document: document, content: try parsed.canonical(content, normalize: normalizes),
            parsed: parsed)
    }

    private func match(_ new: SchemaContent, among versions: [StoredSchema]) -> StoredSchema? {
        if let equal = versions.last(where: { $0.content == new }) { return equal }
        // Another registry, or a request without `normalize`, may have stored another spelling.
        var budget = ParsedSchema.bytesMax
        for old in versions.suffix(20).reversed() where budget > 0 {
            budget -= old.content.text.utf8.count
            for text in [old.content.text, source(of: old.content)].compactMap(\.self) {
                var content = old.content
                content.text = text
                let parsed = try? ParsedSchema(content, in: state)
                if (try? parsed?.canonical(content, normalize: normalizes)) == new { return old }
            }
        }
        return nil
    }

    func lookUp() throws(RegistryFailure) -> RegistryDecision {
        let versions = try versions(deleted: request.flag("deleted"))
        guard let found = match(try candidate().content, among: versions) else { throw .noSchema }
        return RegistryDecision(try formatted(found))
    }

    func register() throws(RegistryFailure) -> RegistryDecision {
        let new = try candidate()
        let id = new.document.id.flatMap { $0 > 0 ? $0 : nil }
        let version = new.document.version.flatMap { $0 > 0 ? $0 : nil }
        let eligible = state.versions(of: subject).filter {
            $0.id == id ?? $0.id && $0.version == version ?? $0.version
        }
        if let found = match(new.content, among: eligible) {
            return RegistryDecision(try formatted(found))
        }
        try requireWritable()
        let isImport = state.mode(of: subject) == .importing
        guard isImport == (id != nil) else {
            let rule = isImport ? "requires an id" : "assigns IDs; use IMPORT mode to set one"
            throw RegistryFailure(
                42205,
                "Subject '\(subject)' is in \(state.mode(of: subject).rawValue) mode, which \(rule)"
            )
        }
        let problems = isImport ? [] : try incompatibilities(of: new, with: nil)
        guard problems.isEmpty else {
            throw RegistryFailure(
                40901,
                "Schema being registered is incompatible with an earlier schema for subject "
                    + "\"\(subject)\" at level \(state.level(of: subject).rawValue): "
                    + problems.joined(separator: "; "))
        }
        // What is stored must be readable again.
        _ = try ParsedSchema(new.content, in: state)
        let identity = try identity(of: new.content, imported: id)
        let schema = StoredSchema(
            subject: subject, version: try freeVersion(version, isImport: isImport),
            id: identity.id, guid: identity.guid, content: identity.content)
        return RegistryDecision(try formatted(schema), writing: [RegistryRecord(schema)])
    }

    private func identity(
        of content: SchemaContent, imported id: Int32?
    ) throws(RegistryFailure) -> (id: Int32, guid: String, content: SchemaContent) {
        if let id, let uses = state.uses[id] {
            guard let same = match(content, among: uses) else {
                throw RegistryFailure(42205, "ID \(id) already belongs to a different schema")
            }
            return (id, same.guid, same.content)
        }
        var salt = 0
        while let known = state.schema(guid: content.guid(salt: salt)) {
            if known.content == content { return (id ?? known.id, known.guid, content) }
            salt += 1
        }
        guard id != nil || state.highestID < .max else {
            throw RegistryFailure(42205, "No ID is left above \(state.highestID); use IMPORT mode")
        }
        return (id ?? state.highestID + 1, content.guid(salt: salt), content)
    }

    private func freeVersion(_ wanted: Int32?, isImport: Bool) throws(RegistryFailure) -> Int32 {
        let taken = state.versions(of: subject, deleted: true).map(\.version)
        let next = Int32(clamping: Int(taken.last ?? 0) + 1)
        let version = wanted ?? next
        guard !taken.contains(version), isImport || version == next else {
            throw RegistryFailure(
                42202, "Version \(version) of '\(subject)' is not available; the next is \(next)")
        }
        return version
    }

    /// Checks against these versions, or else as a registration would.
    func check(against versions: [StoredSchema]?) throws(RegistryFailure) -> RegistryDecision {
        let new = try candidate()
        let problems = try incompatibilities(of: new, with: versions)
        let warns = request.flag("warnings")
        let warnings = warns && problems.isEmpty ? try warnings(of: new, with: versions) : []
        return RegistryDecision(
            Verdict(
                isCompatible: problems.isEmpty, messages: request.flag("verbose") ? problems : nil,
                warnings: warns ? warnings : nil))
    }

    /// The changes of logical types that are accepted: an added or removed one, or any at `NONE`.
    private func warnings(of new: Candidate, with versions: [StoredSchema]?)
        throws(RegistryFailure) -> [String]
    {
        guard case .avro(let reader) = new.parsed,
            let old = (versions ?? state.versions(of: subject)).last,
            case .avro(let writer) = try ParsedSchema(old.content, in: state)
        else { return [] }
        return AvroCompatibility(reader: reader, writer: writer, findsChangedMeanings: true)
            .problems.map {
                "\($0), so a consumer that reads version \(old.version) and the new schema with "
                    + "one reader schema gets wrong values; use a new field instead"
            }
    }

    private func incompatibilities(
        of new: Candidate, with versions: [StoredSchema]?
    ) throws(RegistryFailure) -> [String] {
        try new.parsed.checkDefaults()
        let level = state.level(of: subject)
        guard level != .unchecked else { return [] }
        let required = Array(state.versions(of: subject).suffix(level.isTransitive ? .max : 1))
        for old in (versions ?? required).reversed() {
            let parsed = try ParsedSchema(old.content, in: state)
            let backward = level.readsOldData ? new.parsed.problems(reading: parsed) : []
            let forward = level.servesOldReaders ? parsed.problems(reading: new.parsed) : []
            let problems =
                backward.map { "the new schema cannot read version \(old.version): \($0)" }
                + forward.map { "version \(old.version) cannot read the new schema: \($0)" }
            if !problems.isEmpty { return problems }
        }
        return []
    }
}
