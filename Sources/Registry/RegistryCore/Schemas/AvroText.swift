internal import MillraceBase

/// Prints a valid Avro schema so that white space, the order of attributes and the spelling of
/// names do not matter. Unlike Avro's Parsing Canonical Form, it keeps all attributes.
struct AvroText {
    private static let typeOrder = [
        "type", "name", "namespace", "doc", "fields", "symbols", "items", "values", "size",
        "default",
    ]
    private static let fieldOrder = ["name", "type", "doc", "default", "order", "aliases"]
    private static let keywords = "null boolean int long float double bytes string"
        .split(separator: " ").map(String.init)

    /// Whether custom attributes are sorted too.
    let normalize: Bool

    func text(of type: JSONTree, in namespace: String = "") -> String {
        if let branches = type.elements {
            return list(branches.map { text(of: $0, in: namespace) })
        }
        if let name = type.text {
            let (space, short) = split(name)
            return quoted(space == namespace && !Self.keywords.contains(short) ? short : name)
        }
        guard let kind = type["type"] else { return type.compact }
        if type.members?.count == 1 { return text(of: kind, in: namespace) }
        var printed: [String: String] = [:]
        switch kind.text {
        case "array": printed["items"] = type["items"].map { text(of: $0, in: namespace) }
        case "map": printed["values"] = type["values"].map { text(of: $0, in: namespace) }
        case "record", "error", "enum", "fixed":
            let (space, short) = split(type["name"]?.text ?? "")
            let own = space ?? type["namespace"]?.text ?? namespace
            printed = ["name": quoted(short), "namespace": own == namespace ? "" : quoted(own)]
            printed["fields"] = type["fields"]?.elements.map { list($0.map { field($0, in: own) }) }
        default: break
        }
        return object(type, Self.typeOrder, printed)
    }

    private func field(_ field: JSONTree, in namespace: String) -> String {
        object(field, Self.fieldOrder, ["type": text(of: field["type"] ?? .null, in: namespace)])
    }

    /// Members in `printed` replace those of `tree`, and an empty one is omitted.
    private func object(_ tree: JSONTree, _ order: [String], _ printed: [String: String]) -> String
    {
        func plain(_ value: JSONTree) -> String {
            value.text.map(quoted) ?? (normalize ? value.sorted : value).compact
        }
        let standard = order.map { ($0, printed[$0] ?? tree[$0].map(plain) ?? "") }
        let custom = (tree.members ?? []).filter { !order.contains($0.name.value) }
            .map { ($0.name.value, plain($0.value)) }
        let members = standard.filter { !$1.isEmpty } + (normalize ? custom.sorted(by: <) : custom)
        return "{\(members.map { "\(quoted($0)):\($1)" }.joined(separator: ","))}"
    }

    private func split(_ name: String) -> (namespace: String?, name: String) {
        guard let dot = name.lastIndex(of: ".") else { return (nil, name) }
        return (String(name[..<dot]), String(name[dot...].dropFirst()))
    }

    private func list(_ items: [String]) -> String { "[\(items.joined(separator: ","))]" }
    private func quoted(_ text: String) -> String {
        String(decoding: text.jsonBytes, as: UTF8.self)
    }
}
