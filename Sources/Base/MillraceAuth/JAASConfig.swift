/// A syntax error in a JAAS configuration. The text never quotes the configuration.
package struct JAASError: Error, CustomStringConvertible {
    package let description: String

    init(_ cause: String) {
        description =
            "\(cause); expected LOGIN_MODULE required name=\"value\" …; with a final semicolon"
    }
}

/// One login module of `sasl.jaas.config`: `MODULE required name="value" …;`.
package struct JAASConfig {
    private enum Token: Equatable {
        case text(String)
        case equals, semicolon
    }

    package let module: String
    package let options: [(name: String, value: String)]

    package init(_ text: String) throws(JAASError) {
        var tokens = try Self.tokens(of: text)[...]
        guard case .text(let module)? = tokens.popFirst(),
            case .text(let flag)? = tokens.popFirst(),
            ["required", "requisite", "sufficient", "optional"].contains(flag.lowercased())
        else { throw JAASError("the login module or its control flag is missing") }
        var options: [(name: String, value: String)] = []
        while case .text(let name)? = tokens.first {
            tokens.removeFirst()
            guard tokens.popFirst() == .equals, case .text(let value)? = tokens.popFirst() else {
                throw JAASError("option \(options.count + 1) has no value")
            }
            options.append((name, value))
        }
        guard tokens.isEmpty || Array(tokens) == [.semicolon] else {
            throw JAASError("there is unexpected text after option \(options.count)")
        }
        (self.module, self.options) = (module, options)
    }

    /// The last value of an option.
    package subscript(option: String) -> String? { options.last { $0.name == option }?.value }

    private static func tokens(of text: String) throws(JAASError) -> [Token] {
        var rest = text.unicodeScalars[...]
        var tokens: [Token] = []
        while let first = rest.first {
            switch first {
            case "=", ";":
                tokens.append(rest.removeFirst() == "=" ? .equals : .semicolon)
            case "\"", "'": tokens.append(.text(try quoted(&rest)))
            case _ where first.properties.isWhitespace: rest.removeFirst()
            default:
                let word = rest.prefix { !$0.properties.isWhitespace && $0 != "=" && $0 != ";" }
                tokens.append(.text(String(word)))
                rest = rest[word.endIndex...]
            }
        }
        return tokens
    }

    private static func quoted(_ rest: inout Substring.UnicodeScalarView) throws(JAASError)
        -> String
    {
        let quote = rest.removeFirst()
        let escapes: [Unicode.Scalar: Unicode.Scalar] = ["n": "\n", "r": "\r", "t": "\t"]
        var value = String.UnicodeScalarView()
        while let scalar = rest.popFirst() {
            if scalar == quote { return String(value) }
            guard scalar == "\\", let escaped = rest.popFirst() else {
                value.append(scalar)
                continue
            }
            value.append(escapes[escaped] ?? escaped)
        }
        throw JAASError("a quotation mark is not closed")
    }
}
