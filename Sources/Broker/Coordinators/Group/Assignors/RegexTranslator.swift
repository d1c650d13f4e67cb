import MillraceBase

/// Rewrites the RE2/J syntax that `LinearRegex` lacks and reports common errors in RE2/J's words.
///
/// The result is equivalent for topic names only, which consist of ASCII letters, digits, `.`,
/// `_` and `-`.
struct RegexTranslator {
    private typealias Invalid = SubscriptionRegex.Invalid

    private let text: String
    private var rest: ArraySlice<Unicode.Scalar>
    private var output = ""

    private static let upper = "ABCDEFGHIJKLMNOPQRSTUVWXYZ"
    private static let lower = "abcdefghijklmnopqrstuvwxyz"
    private static let digits = "0123456789"
    private static let all = upper + lower + digits + "._-"

    /// The characters of topic names in each Unicode class.
    private static let unicodeClasses = [
        "Any": all, "L": upper + lower, "Latin": upper + lower, "Lu": upper, "Ll": lower,
        "N": digits, "Nd": digits, "P": "._-", "Pc": "_", "Pd": "-", "Po": ".",
        "Common": digits + "._-", "C": "", "M": "", "S": "", "Z": "",
    ]
    /// The characters of topic names in each POSIX class.
    private static let posixClasses = [
        "alnum": upper + lower + digits, "alpha": upper + lower, "ascii": all, "blank": "",
        "cntrl": "", "digit": digits, "graph": all, "lower": lower, "print": all, "punct": "._-",
        "space": "", "upper": upper, "word": upper + lower + digits + "_",
        "xdigit": digits + "ABCDEFabcdef",
    ]

    init(_ text: String) { (self.text, rest) = (text, ArraySlice(text.unicodeScalars)) }

    mutating func translate() throws(SubscriptionRegex.Invalid) -> String {
        var depth = 0
        var hasOperand = false
        while let scalar = rest.popFirst() {
            switch scalar {
            case "\\": try escape(isInClass: false)
            case "[": try characterClass()
            case "(": if try openGroup() { depth += 1 }
            case ")" where depth == 0: throw Invalid(text, "unexpected )")
            case "*", "+", "?":
                guard hasOperand else {
                    throw Invalid(text, "missing argument to repetition operator")
                }
                output.unicodeScalars.append(scalar)
            default:
                if scalar == ")" { depth -= 1 }
                output.unicodeScalars.append(scalar)
            }
            hasOperand = scalar != "(" && scalar != "|"
        }
        guard depth == 0 else { throw Invalid(text, "missing closing )") }
        return output
    }

    private mutating func take(_ expected: String) -> Bool {
        guard rest.starts(with: expected.unicodeScalars) else { return false }
        rest.removeFirst(expected.unicodeScalars.count)
        return true
    }

    private mutating func take(atMost count: Int = .max, of allowed: String) -> String {
        let found = rest.prefix(count).prefix(while: allowed.unicodeScalars.contains)
        rest.removeFirst(found.count)
        return String(String.UnicodeScalarView(found))
    }

    /// - Returns: false if the parentheses only set flags.
    private mutating func openGroup() throws(Invalid) -> Bool {
        output += "("
        guard take("?") else { return true }
        if take("P<") || take("<") {
            guard !take(of: Self.upper + Self.lower + Self.digits + "_").isEmpty, take(">") else {
                throw Invalid(text, "invalid named capture")
            }
            return true
        }
        // Multi-line mode and greediness do not affect whether a topic name matches.
        output += "?" + take(of: "imsU-").filter { $0 != "m" && $0 != "U" }
        guard let end = rest.popFirst(), end == ":" || end == ")" else {
            throw Invalid(text, "invalid or unsupported Perl syntax")
        }
        output.unicodeScalars.append(end)
        return end == ":"
    }

    private mutating func characterClass() throws(Invalid) {
        output += take("^") ? "[^" : "["
        if take("]") { appendLiteral("]") }
        while let scalar = rest.popFirst() {
            if scalar == "\\" {
                try escape(isInClass: true)
            } else if scalar != "[" {
                output.unicodeScalars.append(scalar)
                if scalar == "]" { return }
            } else if try !posixClass() {
                appendLiteral(scalar)
            }
        }
        throw Invalid(text, "missing closing ]")
    }

    /// - Returns: false, with nothing consumed, if no `:name:]` follows.
    private mutating func posixClass() throws(Invalid) -> Bool {
        let start = rest
        guard take(":") else { return false }
        let isNegated = take("^")
        let name = take(of: Self.upper + Self.lower)
        guard take(":]") else {
            rest = start
            return false
        }
        try appendClass(Self.posixClasses[name], isNegated: isNegated)
        return true
    }

    private mutating func escape(isInClass: Bool) throws(Invalid) {
        let octal = take(atMost: 3, of: "01234567")
        // A single digit other than 0 would be a backreference.
        if !octal.isEmpty { return try appendCode(octal.count > 1 || octal == "0" ? octal : "", 8) }
        guard let scalar = rest.popFirst() else {
            throw Invalid(text, "trailing backslash at end of expression")
        }
        switch scalar {
        case "Q" where !isInClass:
            while !take("\\E"), let quoted = rest.popFirst() { appendLiteral(quoted) }
        case "x":
            let isBraced = take("{")
            let code = take(atMost: isBraced ? .max : 2, of: Self.digits + "ABCDEFabcdef")
            try appendCode((isBraced ? take("}") : code.count == 2) ? code : "", 16)
        case "p", "P":
            let isBraced = take("{")
            let isNegated = (isBraced && take("^")) != (scalar == "P")
            let name = take(atMost: isBraced ? .max : 1, of: Self.upper + Self.lower)
            let members = !isBraced || take("}") ? Self.unicodeClasses[name] : nil
            if !isInClass { output += "[" }
            try appendClass(members, isNegated: isNegated)
            if !isInClass { output += "]" }
        case "a": appendLiteral("\u{07}")
        case _ where "dDsSwWfnrtvAbBz".unicodeScalars.contains(scalar): output += "\\\(scalar)"
        case _ where Self.isAlphanumeric(scalar): throw Invalid(text, "invalid escape sequence")
        default: appendLiteral(scalar)
        }
    }

    private mutating func appendCode(_ code: String, _ radix: Int) throws(Invalid) {
        guard let scalar = UInt32(code, radix: radix).flatMap({ Unicode.Scalar($0) }) else {
            throw Invalid(text, "invalid escape sequence")
        }
        appendLiteral(scalar)
    }

    private mutating func appendClass(_ members: String?, isNegated: Bool) throws(Invalid) {
        guard let members else { throw Invalid(text, "invalid character class range") }
        for scalar in Self.all.unicodeScalars
        where members.utf8.contains(UInt8(ascii: scalar)) != isNegated {
            appendLiteral(scalar)
        }
        // White space matches no topic name. It keeps the class from being empty and a
        // following hyphen from forming a range.
        output += "\\s"
    }

    private mutating func appendLiteral(_ scalar: Unicode.Scalar) {
        if !Self.isAlphanumeric(scalar) { output += "\\" }
        output.unicodeScalars.append(scalar)
    }

    private static func isAlphanumeric(_ scalar: Unicode.Scalar) -> Bool {
        ("a"..."z").contains(scalar) || ("A"..."Z").contains(scalar) || ("0"..."9").contains(scalar)
    }
}
