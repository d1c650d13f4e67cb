internal import SQLLanguage
internal import SparkKernels
internal import SparkPlans

extension Stage {
    /// The most features of an `Interaction`, which names each of them.
    private static let productsMax = 1 << 20

    /// `Interaction`.
    mutating func interact() throws {
        let names = try params.value("inputCols", "one or more different names") { value in
            value.elements(\.text).flatMap { !$0.isEmpty && Set($0).count == $0.count ? $0 : nil }
        }

        var factors: [(input: KernelInput, widths: [Int])] = []
        var products: [Attribute] = []
        for name in names {
            let column = try self.column(name)
            let isVector = column.field.type == .vector
            let features = try attributes(ofFactor: column)
            let widths = features.map { $0.kind == .nominal ? max($0.categoryCount ?? 1, 1) : 1 }
            try checkProducts(
                widths.reduce(0) { $0 + min($1, Self.productsMax + 1) } * max(products.count, 1))

            let encoded = zip(features, widths).flatMap { Self.oneHot($0, width: $1) }
            products = factors.isEmpty ? encoded : Self.products(products, encoded)

            let value = isVector ? column.value : try table.value(of: column, as: .double)
            factors.append((input(name, value: value), widths))
        }
        try add(KernelInput.interact(factors), metadata: AttributeGroup(products).metadata)
    }

    private func checkProducts(_ count: Int) throws {
        guard count > Self.productsMax else { return }
        throw params.error(
            "the result would exceed \(Self.productsMax) features; use fewer categories")
    }

    /// A named attribute for each feature of the column.
    private func attributes(ofFactor column: PlanTable.Column) throws -> [Attribute] {
        let field = column.field
        if field.type.isNumeric || field.type == .boolean {
            let attribute = Attribute(metadata: field.metadata)
            return [attribute.named(attribute.name ?? field.name)]
        }

        let group = AttributeGroup(metadata: field.metadata)
        guard field.type == .vector, let size = group.size else {
            throw mismatch(
                column,
                "a number or a vector of a known size; use a StringIndexer or a VectorSizeHint")
        }
        try checkProducts(size)
        return (0..<size).map { index in
            let attribute = group.attributes?[index] ?? Attribute()
            return attribute.named("\(field.name)_\(attribute.name ?? "\(index)")")
        }
    }

    private static func oneHot(_ feature: Attribute, width: Int) -> [Attribute] {
        guard feature.kind == .nominal else { return [Attribute().named(feature.name)] }
        let labels = feature.labels ?? []
        return (0..<width).map { index in
            let label = index < labels.count ? labels[index] : "\(index)"
            return Attribute(.binary).named("\(feature.name ?? "")_\(label)")
        }
    }

    private static func products(_ left: [Attribute], _ right: [Attribute]) -> [Attribute] {
        left.flatMap { first in
            right.map { Attribute().named("\(first.name ?? ""):\($0.name ?? "")") }
        }
    }
}
