/// Finds columns by name in constant time, so that binding a wide schema takes linear time.
package struct NameIndex<Name: Hashable> {
    private var positions: [Name: [Int]] = [:]

    package init(_ names: [Name]) {
        for (position, name) in names.enumerated() { positions[name, default: []].append(position) }
    }

    /// The positions of a name, in ascending order.
    package subscript(name: Name) -> [Int] { positions[name] ?? [] }
}

extension NameIndex: Sendable where Name: Sendable {}
