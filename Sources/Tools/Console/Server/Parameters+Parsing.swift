internal import Operations

extension Parameters {
    /// Accepts each of the `allowed` names at most once.
    package init(query: [(name: String, value: String)], allowed: [String]) throws(APIError) {
        try self.init(members: query.map { ($0.name, .text($0.value)) }, allowed: allowed)
    }

    /// Parses a JSON object. The error never quotes the body, which may contain a password.
    package init(body: [UInt8], allowed: [String]) throws(APIError) {
        guard case .object(let members) = BodyParser.parse(body) else {
            throw APIError(
                400,
                "the body must be a valid JSON object, nested at most \(BodyParser.depthMax) levels"
            )
        }
        try self.init(members: members, allowed: allowed)
    }

    private init(members: [(String, JSONValue)], allowed: [String]) throws(APIError) {
        var values: [String: JSONValue] = [:]
        for (name, value) in members {
            guard allowed.contains(name) else {
                let accepted = allowed.isEmpty ? "none" : allowed.joined(separator: ", ")
                throw APIError(
                    400, "unknown parameter \"\(name.prefix(64))\"; accepted: \(accepted)")
            }
            guard values.updateValue(value, forKey: name) == nil else {
                throw APIError(400, "the parameter \(name) was given more than once")
            }
        }
        self.init(values)
    }
}
