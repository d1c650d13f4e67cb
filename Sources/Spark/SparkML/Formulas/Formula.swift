internal import SQLLanguage

/// A formula of `RFormula`, resolved against the columns of a DataFrame.
struct Formula: Sendable {
    /// Empty if there is none.
    let label: String
    /// The columns of each term. An interaction has several.
    private(set) var terms: [[String]] = []
    private(set) var hasIntercept = true

    /// - Parameter columns: Those that can be features.
    init(_ text: String, columns: [String]) throws {
        let parsed = try FormulaParser.parse(text)
        let others = columns.filter { $0 != parsed.label }
        label = parsed.label

        // As in Spark, a removed column can be added again, but a removed interaction cannot.
        var interactions = Set<Set<String>>()
        for term in parsed.terms {
            switch term.content {
            case .intercept(let isOn): hasIntercept = isOn != term.isRemoved
            case .product(let names) where term.isRemoved:
                let removed = Set(try Self.expand(names, others).map { Set($0) })
                terms.removeAll { removed.contains(Set($0)) }
            case .product(let names):
                terms += try Self.expand(names, others).filter {
                    names.count == 1 || interactions.insert(Set($0)).inserted
                }
            }
        }
        terms = Self.distinct(terms)
    }

    /// Replaces each `.` with each of the other columns. Shorter products come first.
    private static func expand(_ names: [String], _ others: [String]) throws -> [[String]] {
        var products: [[String]] = [[]]
        for name in names.reversed() {
            let heads = name == "." ? others : [name]
            guard heads.count * products.count <= FormulaParser.termsMax else {
                throw FormulaParser.tooLarge
            }

            let longer: [[String]] = heads.flatMap { head in
                products.map { tail in [head] + tail.filter { $0 != head } }
            }
            products = distinct(longer).sorted { $0.count < $1.count }
        }
        return products
    }

    private static func distinct(_ products: [[String]]) -> [[String]] {
        var seen = Set<Set<String>>()
        return products.filter { seen.insert(Set($0)).inserted }
    }

    var description: String {
        let texts = terms.map { $0.count == 1 ? $0[0] : "{\($0.joined(separator: ","))}" }
        return "ResolvedRFormula(label=\(label), terms=[\(texts.joined(separator: ","))], "
            + "hasIntercept=\(hasIntercept))"
    }

    // MARK: Saved form

    private static var savedColumns: KeyValuePairs<String, SQLType> {
        ["label": .string, "terms": .array(.array(.string)), "hasIntercept": .boolean]
    }

    init(reading saved: SavedModel) throws {
        let row = try saved.row(Self.savedColumns)
        label = row[0].stringValue ?? ""
        terms = try (row[1].items ?? []).map { try $0.elements(\.stringValue) }
        hasIntercept = row[2] == .boolean(true)
    }

    var table: ModelTable {
        let lists = SQLValue.list(terms.map { .list($0.map(SQLValue.string)) })
        return ModelTable(
            Self.savedColumns, rows: [[.string(label), lists, .boolean(hasIntercept)]])
    }
}
