/// The structure of a stored type as `Codable` sees it. Type names are not part of it.
package struct TypeShape: Codable, Equatable, Sendable {
    package enum Kind: String, Codable, Sendable {
        /// The probe could not see the type; only stored data can be checked.
        case unknown
        /// A type that contains itself, at the place where it recurs.
        case recursive
        case bool, string, float, double
        case int8, int16, int32, int64, int128, uint8, uint16, uint32, uint64, uint128
        /// `members` are the fields, in the order in which they are decoded.
        case object
        /// `members` are the cases.
        case enumeration
        /// `members` has the element.
        case array
        /// `members` has the key and the value.
        case dictionary
        /// `members` are the elements of an array of fixed length.
        case tuple
    }

    package struct Member: Codable, Equatable, Sendable {
        package var name: String
        package var type: TypeShape
    }

    package var kind = Kind.unknown
    /// True or nil.
    package var optional: Bool?
    package var members: [Member]?

    package var isOptional: Bool { optional == true }

    /// Whether the probe saw every part of the type.
    package var isComplete: Bool {
        kind != .unknown && (members ?? []).allSatisfy(\.type.isComplete)
    }

    package subscript(name: String) -> TypeShape? { members?.first { $0.name == name }?.type }

    /// The structure of `type`, found by running its `init(from:)` on sample values.
    package static func of(_ type: any Decodable.Type) -> TypeShape {
        let node = ShapeNode(enclosing: [])
        _ = try? node.sample(type)
        return node.shape
    }
}

extension TypeShape: CustomStringConvertible {
    package var description: String {
        let parts = members ?? []
        let text =
            switch kind {
            case .object:
                "{" + parts.map { "\($0.name): \($0.type)" }.joined(separator: ", ") + "}"
            case .enumeration: "enum(" + parts.map(\.name).joined(separator: ", ") + ")"
            case .array, .tuple: "[" + parts.map { "\($0.type)" }.joined(separator: ", ") + "]"
            case .dictionary: "[" + parts.map { "\($0.type)" }.joined(separator: ": ") + "]"
            default: kind.rawValue
            }
        return isOptional ? text + "?" : text
    }
}
