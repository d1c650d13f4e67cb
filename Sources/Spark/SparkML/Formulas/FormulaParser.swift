internal import SQLLanguage

/// Parses the formula of an `RFormula`, and multiplies out its right side.
struct FormulaParser {
    /// A summand of the right side.
    struct Term {
        /// What the term adds or removes.
        enum Content {
            /// One name, or those of an interaction. The name `.` stands for all other columns.
            case product([String])
            case intercept(Bool)
        }

        let content: Content
        var isRemoved = false
    }

    static let termsMax = 100_000
    private static let depthMax = 32

    private var rest: Substring
    private var depth = 0

    /// The label is empty if the formula has no left side.
    static func parse(_ text: String) throws -> (label: String, terms: [Term]) {
        var parser = FormulaParser(text)
        let label = parser.name() ?? ""
        guard parser.take("~") else { throw parser.expected("~") }

        let terms = try parser.sum()
        guard parser.rest.isEmpty else { throw parser.expected("one of + - : * ^") }
        return (label, terms)
    }

    static var tooLarge: DataError {
        DataError("RFormula: the formula is too large; use fewer interactions and parentheses")
    }

    private init(_ text: String) { rest = text.drop(while: \.isWhitespace) }

    // MARK: Operators, from the lowest precedence

    private mutating func sum() throws -> [Term] {
        var terms = try crossing()
        while terms.count <= Self.termsMax {
            if take("+") {
                terms += try crossing()
            } else if take("-") {
                terms += try crossing().map { Term(content: $0.content, isRemoved: true) }
            } else {
                return terms
            }
        }
        throw Self.tooLarge
    }

    private mutating func crossing() throws -> [Term] {
        var terms = try interaction()
        while take("*") { terms = try Self.crossed(terms, try interaction()) }
        return terms
    }

    private mutating func interaction() throws -> [Term] {
        var terms = try power()
        while take(":") { terms = try Self.products(terms, try power()) }
        return terms
    }

    private mutating func power() throws -> [Term] {
        let base = try operand()
        guard take("^") else { return base }

        let digits = rest.prefix(while: \.isNumber)
        guard let degree = Int(digits), (1...Self.depthMax).contains(degree) else {
            throw expected("a degree from 1 to \(Self.depthMax)")
        }
        skip(digits.count)
        return try (1..<degree).reduce(base) { terms, _ in try Self.crossed(terms, base) }
    }

    private mutating func operand() throws -> [Term] {
        if let name = name() { return [Term(content: .product([name]))] }
        if take(".") { return [Term(content: .product(["."]))] }
        if take("0") { return [Term(content: .intercept(false))] }
        if take("1") { return [Term(content: .intercept(true))] }
        guard take("(") else { throw expected("a column name") }
        guard depth < Self.depthMax else { throw Self.tooLarge }

        depth += 1
        let terms = try sum()
        depth -= 1
        guard take(")") else { throw expected(")") }
        return terms
    }

    private static func crossed(_ left: [Term], _ right: [Term]) throws -> [Term] {
        left + right + (try products(left, right))
    }

    /// An interaction with the intercept gives no term.
    private static func products(_ left: [Term], _ right: [Term]) throws -> [Term] {
        guard left.count * right.count <= termsMax else { throw tooLarge }
        return left.flatMap { first in
            right.compactMap { second -> Term? in
                guard case .product(let head) = first.content,
                    case .product(let tail) = second.content
                else { return nil }
                return Term(
                    content: .product(head + tail), isRemoved: first.isRemoved || second.isRemoved)
            }
        }
    }

    // MARK: Tokens

    private mutating func name() -> String? {
        let word = rest.prefix { $0.isASCII && ($0.isLetter || $0.isNumber || "._".contains($0)) }
        let start = word.first == "." ? word.dropFirst().first : word.first
        guard start?.isLetter == true || word.hasPrefix("._") else { return nil }
        skip(word.count)
        return String(word)
    }

    private mutating func take(_ symbol: Character) -> Bool {
        guard rest.first == symbol else { return false }
        skip(1)
        return true
    }

    private mutating func skip(_ count: Int) {
        rest = rest.dropFirst(count).drop(while: \.isWhitespace)
    }

    private func expected(_ token: String) -> DataError {
        let place = rest.isEmpty ? "its end" : String(rest.prefix(40)).quotedLiteral
        return DataError(
            "RFormula: the formula requires \(token) at \(place); write one such as y ~ a + b:c")
    }
}
