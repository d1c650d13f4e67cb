internal import MillraceStreams

/// A stored JSON value as a tree. Names and scalars keep their bytes.
enum StoredJSON {
    case scalar(ArraySlice<UInt8>)
    case array([StoredJSON])
    case object([(name: ArraySlice<UInt8>, value: StoredJSON)])

    private static let depthMax = 256

    /// Parses the compact text that `JSONWriter` writes; nil for anything else.
    init?(_ bytes: [UInt8]) {
        var rest = bytes[...]
        guard let value = Self.parse(&rest, depth: 0), rest.isEmpty else { return nil }
        self = value
    }

    private static func parse(_ rest: inout ArraySlice<UInt8>, depth: Int) -> StoredJSON? {
        guard depth < depthMax else { return nil }
        if skip("[", &rest) {
            var elements: [StoredJSON] = []
            while !skip("]", &rest) {
                guard elements.isEmpty || skip(",", &rest),
                    let element = parse(&rest, depth: depth + 1)
                else { return nil }
                elements.append(element)
            }
            return .array(elements)
        }
        guard skip("{", &rest) else { return token(&rest).map { .scalar($0) } }
        var members: [(name: ArraySlice<UInt8>, value: StoredJSON)] = []
        while !skip("}", &rest) {
            guard members.isEmpty || skip(",", &rest), let name = token(&rest), skip(":", &rest),
                let value = parse(&rest, depth: depth + 1)
            else { return nil }
            members.append((name, value))
        }
        return .object(members)
    }

    private static func skip(_ mark: Unicode.Scalar, _ rest: inout ArraySlice<UInt8>) -> Bool {
        guard rest.first == UInt8(ascii: mark) else { return false }
        rest.removeFirst()
        return true
    }

    /// A string with its quotes, a number or a literal.
    private static func token(_ rest: inout ArraySlice<UInt8>) -> ArraySlice<UInt8>? {
        let start = rest
        if skip("\"", &rest) {
            while !skip("\"", &rest) {
                _ = skip("\\", &rest)
                guard rest.popFirst() != nil else { return nil }
            }
        } else {
            rest = rest.drop { !",:]}".utf8.contains($0) }
        }
        return rest.count == start.count ? nil : start.dropLast(rest.count)
    }

    var bytes: [UInt8] {
        switch self {
        case .scalar(let text): return Array(text)
        case .array(let elements):
            return Self.joined(elements.map(\.bytes), "[", "]")
        case .object(let members):
            let texts = members.map { Array($0.name) + [UInt8(ascii: ":")] + $0.value.bytes }
            return Self.joined(texts, "{", "}")
        }
    }

    private static func joined(
        _ parts: [[UInt8]], _ open: Unicode.Scalar, _ close: Unicode.Scalar
    ) -> [UInt8] {
        let middle = Array(parts.joined(separator: [UInt8(ascii: ",")]))
        return [UInt8(ascii: open)] + middle + [UInt8(ascii: close)]
    }

    private static func text(_ name: ArraySlice<UInt8>) -> String {
        String(decoding: name.dropFirst().dropLast(), as: UTF8.self)
    }

    subscript(name: String) -> StoredJSON? {
        guard case .object(let members) = self else { return nil }
        return members.first { Self.text($0.name) == name }?.value
    }

    /// The paths of all fields that are not null, such as `stops[].name`.
    func fieldPaths(under path: String = "") -> Set<String> {
        switch self {
        case .scalar: return []
        case .array(let elements):
            return elements.reduce(into: []) { $0.formUnion($1.fieldPaths(under: path + "[]")) }
        case .object(let members):
            var paths: Set<String> = []
            for (name, value) in members {
                if case .scalar(let text) = value, text.elementsEqual("null".utf8) { continue }
                let own = path.isEmpty ? Self.text(name) : "\(path).\(Self.text(name))"
                paths.insert(own)
                paths.formUnion(value.fieldPaths(under: own))
            }
            return paths
        }
    }

    /// Adds the required fields of `shape` that are missing, with the values of `initial`.
    func filled(from initial: StoredJSON, as shape: TypeShape) -> StoredJSON {
        guard shape.kind == .object, case .object(var members) = self,
            case .object(let defaults) = initial
        else { return self }
        for (name, value) in defaults {
            guard let field = shape[Self.text(name)] else { continue }
            if let index = members.firstIndex(where: { $0.name == name }) {
                members[index].value = members[index].value.filled(from: value, as: field)
            } else if !field.isOptional {
                members.append((name, value))
            }
        }
        return .object(members)
    }
}
