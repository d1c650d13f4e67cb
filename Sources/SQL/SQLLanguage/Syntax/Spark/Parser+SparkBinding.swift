// Binds parameter markers and IDENTIFIER clauses. Both are replaced in the tokens, so every rule of
// the grammar accepts them.
extension Parser {
    func bindTokens(_ parameters: SparkParameters) throws(ScriptError) {
        if !parameters.named.isEmpty || !parameters.positional.isEmpty { bindMarkers(parameters) }

        // From the end, so that an inner clause is bound before the one around it.
        var start = tokens.count - 1
        while start > 0 {
            start -= 1
            if tokens[start].keyword == "IDENTIFIER" { try bindIdentifier(at: start) }
        }
        index = 0
        tableReferences = []
    }

    // MARK: Parameters

    private func bindMarkers(_ parameters: SparkParameters) {
        var positional = parameters.positional[...]
        var bound: [Token] = []
        var typeDepth = 0

        while current.kind != .end {
            let token = take()
            if token.keyword == "<", typeDepth > 0 || bound.last?.keyword == "STRUCT" {
                typeDepth += 1
            } else if token.keyword.hasPrefix(">") {
                typeDepth = max(typeDepth - token.keyword.count, 0)
            }

            // The colon in STRUCT<name: type> is not a marker.
            let followsField = typeDepth > 0 && ["<", ","].contains(bound.dropLast().last?.keyword)
            if token.keyword == "?", let value = positional.popFirst() {
                bound.append(argumentToken(value, from: token, to: token))
            } else if token.keyword == ":", !followsField, seesAnyName(),
                let value = parameters.named[current.text]
            {
                bound.append(argumentToken(value, from: token, to: take()))
            } else {
                bound.append(token)
            }
        }
        tokens = bound + [current]
    }

    /// A string or a count becomes an ordinary token, for clauses such as `COMMENT :text`.
    private func argumentToken(_ value: ExpressionSyntax, from first: Token, to last: Token)
        -> Token
    {
        var token = first
        token.range = first.range.lowerBound..<last.range.upperBound
        token.origin = .argument(boundArguments.count)
        token.keyword = ""
        boundArguments.append(value)

        switch value.kind {
        case .literal(.bytes(let bytes), .string):
            token.kind = .string
            token.text = String(decoding: bytes, as: UTF8.self)
        case .literal(.integer(let number), .int) where number >= 0:
            token.kind = .number
            token.text = "\(number)"
        default: token.keyword = "?"
        }
        return token
    }

    /// Parses a marker.
    func parameter() throws(ScriptError) -> ExpressionSyntax {
        let marker = take()
        if case .argument(let number) = marker.origin { return boundArguments[number] }

        let name = marker.keyword == ":" ? try anyName("a parameter name").text : nil
        throw ScriptError(
            "[UNBOUND_SQL_PARAMETER] Found the unbound parameter: "
                + "\(name ?? "number \(boundArguments.count + 1)"). Pass its value with "
                + "spark.sql(text, args=…).", at: marker.position)
    }

    // MARK: IDENTIFIER

    private func bindIdentifier(at start: Int) throws(ScriptError) {
        index = start + 1
        // A table can have this name, and be followed by its columns or by a query.
        let startsColumns = isName(peek(1)) && peek(2).keyword != "("
        guard sees("("), !startsColumns, !seesEnclosedQuery else { return }

        take()
        let argument = try constantValue(of: try expression())
        try expect(")")
        let position = tokens[start].position
        guard argument.type == .string, let text = argument.value.stringValue else {
            throw ScriptError(
                "[NOT_A_CONSTANT_STRING.\(argument.type == .string ? "NULL" : "WRONG_TYPE")] The "
                    + "argument of IDENTIFIER must be a string that is not NULL.", at: position)
        }

        let end = tokens[index - 1].range.upperBound
        let dot = Token(
            kind: .symbol, text: ".", keyword: ".", position: position, range: end..<end,
            origin: .identifier)
        var replacement: [Token] = []
        for part in try Self.identifierParts(text) {
            var name = dot
            name.kind = .quotedName
            name.text = part
            name.keyword = ""
            replacement += replacement.isEmpty ? [name] : [dot, name]
        }
        replacement[0].range = tokens[start].range.lowerBound..<end
        tokens.replaceSubrange(start..<index, with: replacement)
    }

    /// Unlike in a statement, a part such as `my-catalog` needs no backticks.
    private static func identifierParts(_ text: String) throws(ScriptError) -> [String] {
        guard text.isEmpty || text.contains(where: \.isWhitespace) else {
            return try sparkName(text).map(\.text)
        }
        return try parsingSpark(text) { parser throws(ScriptError) in try parser.nameParts() }
    }

    // MARK: Constants

    func constantValue(of syntax: ExpressionSyntax) throws(ScriptError) -> SparkConstant {
        if case .literal(let value, let type) = syntax.kind { return SparkConstant(value, type) }
        guard let evaluator else { throw ScriptError("expected a literal", at: syntax.position) }
        return try evaluator.evaluate(syntax)
    }

    /// The value of an expression without columns, as a string.
    func constantText(of syntax: ExpressionSyntax, for clause: String) throws(ScriptError) -> String
    {
        let cast = ExpressionSyntax(.cast(syntax, .string, orNull: false), at: syntax.position)
        guard let text = try constantValue(of: cast).value.stringValue else {
            throw ScriptError(
                "[NOT_A_CONSTANT_STRING.NULL] The value of \(clause) must not be NULL.",
                at: syntax.position)
        }
        return text
    }

    /// Returns the text of a constant after its conversion to a timestamp.
    func timeText(of value: ExpressionSyntax, for clause: String) throws(ScriptError) -> String {
        let time = ExpressionSyntax.Kind.cast(value, .timestampLTZ(precision: 6), orNull: false)
        return try constantText(of: ExpressionSyntax(time, at: value.position), for: clause)
    }

    // MARK: Bound text

    /// Parses something, and returns its text.
    func boundText<Syntax>(of parse: () throws(ScriptError) -> Syntax) throws(ScriptError) -> String
    {
        let start = index
        _ = try parse()
        return try boundText(in: start..<index)
    }

    /// The text of some tokens with the comments between them, and with the bound values.
    func boundText(in range: Range<Int>) throws(ScriptError) -> String {
        var text: [UInt8] = []
        for number in range {
            if number > range.lowerBound { text += separator(before: number) }

            let token = tokens[number]
            switch token.origin {
            case .source: text += source[token.range]
            case .identifier: text += (token.kind == .symbol ? "." : token.text.quotedName).utf8
            case .argument(let place):
                text += try constantValue(of: boundArguments[place]).literalText().utf8
            }
        }
        return String(decoding: text, as: UTF8.self)
    }

    /// The text since a token, with placeholders for some ranges of tokens, which are in order.
    func template<Placeholder: Encodable & Sendable>(
        since first: Int, replacing places: [(tokens: Range<Int>, value: Placeholder)]
    ) throws(ScriptError) -> TableStatement.Template<Placeholder> {
        var result = TableStatement.Template<Placeholder>()
        var start = first
        var leading = ""

        for place in places {
            let text = try boundText(in: start..<place.tokens.lowerBound)
            let trailing = separator(before: place.tokens.lowerBound)
            result.texts.append(leading + text + String(decoding: trailing, as: UTF8.self))
            result.placeholders.append(place.value)
            start = place.tokens.upperBound
            leading = start < index ? String(decoding: separator(before: start), as: UTF8.self) : ""
        }
        result.texts.append(leading + (try boundText(in: start..<index)))
        return result
    }

    /// A bound value must not merge with its neighbor, as two minus signs would.
    private func separator(before number: Int) -> ArraySlice<UInt8> {
        let previous = tokens[number - 1]
        let next = tokens[number]
        let written = source[previous.range.upperBound..<next.range.lowerBound]
        let isBound = previous.origin != .source || next.origin != .source
        return written.isEmpty && isBound && !next.range.isEmpty ? [UInt8(ascii: " ")] : written
    }
}
