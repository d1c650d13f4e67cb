/// A part of a regular expression, with text in the syntax of RE2 and PCRE2.
indirect enum JavaRegexNode {
    case character(String)
    /// A test of the position. The forms differ where RE2 agrees with Java only for some texts.
    case assertion(backtracking: String, linear: String)
    /// A backreference, or another part without a fixed length.
    case variable(String)
    case sequence([JavaRegexNode])
    case choice([JavaRegexNode])
    /// The opening is `(`, `(?:`, `(?>`, `(?=` or `(?!`.
    case group(opening: String, JavaRegexNode)
    /// The mode is empty, `?` or `+`.
    case repetition(JavaRegexNode, least: Int, most: Int?, mode: String)

    /// A form of a node that always matches the same number of characters.
    typealias FixedForm = (text: String, groups: Int)

    static func test(_ text: String) -> Self { .assertion(backtracking: text, linear: text) }

    func text(isLinear: Bool) -> String {
        switch self {
        case .character(let text), .variable(let text): return text
        case .assertion(let backtracking, let linear): return isLinear ? linear : backtracking
        case .sequence(let nodes): return nodes.map { $0.text(isLinear: isLinear) }.joined()
        case .choice(let nodes):
            return nodes.map { $0.text(isLinear: isLinear) }.joined(separator: "|")
        case .group(let opening, let node): return opening + node.text(isLinear: isLinear) + ")"
        case .repetition(let node, let least, let most, let mode):
            var operand = node.text(isLinear: isLinear)
            switch node {
            case .character, .group: break
            default: operand = "(?:\(operand))"
            }
            let limit = most.map { String($0) } ?? ""
            return "\(operand){\(least),\(limit)}\(mode)"
        }
    }

    /// The node without the sequences and choices of one part around it.
    var unwrapped: JavaRegexNode {
        switch self {
        case .sequence(let nodes), .choice(let nodes): nodes.count == 1 ? nodes[0].unwrapped : self
        default: self
        }
    }

    var canBeEmpty: Bool {
        switch self {
        case .character: false
        case .assertion, .variable: true
        case .sequence(let nodes): nodes.allSatisfy(\.canBeEmpty)
        case .choice(let nodes): nodes.contains(where: \.canBeEmpty)
        case .group(_, let node): node.canBeEmpty
        case .repetition(let node, let least, _, _): least == 0 || node.canBeEmpty
        }
    }

    /// The node as alternatives of fixed lengths, which a lookbehind requires in PCRE2; nil if
    /// there are too many.
    var fixedForms: [FixedForm]? {
        switch self {
        case .character(let text), .assertion(let text, _): return [(text, 0)]
        case .variable: return nil
        case .sequence(let nodes): return Self.product(nodes.map(\.fixedForms))
        case .choice(let nodes):
            let forms = nodes.compactMap(\.fixedForms)
            return forms.count == nodes.count ? Array(forms.joined()) : nil
        case .group("(?=", _), .group("(?!", _): return [(text(isLinear: false), 0)]
        case .group(let opening, let node):
            return node.fixedForms?.map { form -> FixedForm in
                ("\(opening)\(form.text))", form.groups + (opening == "(" ? 1 : 0))
            }
        case .repetition(let node, let least, let most, _):
            guard let most, most - least < 256, let forms = node.fixedForms else { return nil }
            if forms.count == 1 {
                let only = forms[0]
                return (least...most).map { ("(?:\(only.text)){\($0)}", only.groups) }
            }
            guard most <= 8 else { return nil }
            let all = (least...most).compactMap { Self.product(Array(repeating: forms, count: $0)) }
            return all.count == most - least + 1 ? Array(all.joined()) : nil
        }
    }

    private static func product(_ factors: [[FixedForm]?]) -> [FixedForm]? {
        var result: [FixedForm] = [("", 0)]
        for factor in factors {
            guard let factor, result.count * factor.count <= 1024 else { return nil }
            result = result.flatMap { first -> [FixedForm] in
                factor.map { (first.text + $0.text, first.groups + $0.groups) }
            }
            guard result.reduce(0, { $0 + $1.text.utf8.count }) < 1 << 20 else { return nil }
        }
        return result
    }
}
