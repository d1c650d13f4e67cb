internal import MillraceBase

/// A reason why an ACL, a quota or a super user does not apply to what its author meant.
///
/// Commands, the APIs and the settings share these checks.
package struct RuleMistake: Equatable, Sendable {
    /// The cause and the fix.
    package let text: String
    /// False if the value is valid but probably not what was meant.
    package let isCertain: Bool

    fileprivate static func certain(_ text: String) -> Self { Self(text: text, isCertain: true) }
    fileprivate static func likely(_ text: String) -> Self { Self(text: text, isCertain: false) }

    /// Checks an entry of `super.users`.
    package static func ofSuperUser(_ principal: Principal) -> RuleMistake? {
        principal.description == "User:*" || Grants.isJobPattern(principal.description)
            ? certain("* is not a wildcard for super users; list each user")
            : ofPrincipal(principal.description)
    }

    fileprivate static func ofPrincipal(_ text: String) -> RuleMistake? {
        guard let principal = Principal(text), principal.type == "User", !principal.name.isEmpty
        else {
            return certain("no client has the principal \(quoted(text)); write it as User:NAME")
        }
        return principal.name == "*" || Grants.isJobPattern(text) ? nil : ofUser(principal.name)
    }

    fileprivate static func ofUser(_ name: String) -> RuleMistake? {
        let subject = "the user name \(quoted(name))"
        if name.hasPrefix("User:") { return certain("\(subject) must not start with User:") }
        if name.contains("*") {
            return likely("* is not a wildcard in \(subject); name each user separately")
        }
        if name.contains(";User:") || name.contains(",User:")
            || name.contains(",") && !name.contains("=")
        {
            return likely("\(subject) is one name, not a list; name each user separately")
        }
        if name != "ANONYMOUS", name.uppercased() == "ANONYMOUS" {
            return likely("clients that do not authenticate are User:ANONYMOUS, in upper case")
        }
        guard isForeignSubject(name) else { return ofSpaces(name, subject) }
        return likely(
            "\(subject) is not spelled like a certificate's subject; use the form CN=a,O=b, or "
                + "copy the principal from the node's audit.login line")
    }

    /// Whether the name looks like a subject as `keytool`, `openssl` or Windows print it.
    private static func isForeignSubject(_ name: String) -> Bool {
        guard let equals = name.firstIndex(of: "=") else { return false }
        if name.hasPrefix("/") || name[..<equals].hasSuffix(" ") { return true }
        let components = name.split(separator: ",")
        let spellings = ["EMAILADDRESS=", "E=", "S=", "cn=", "ou=", "o=", "dc=", "\"CN="]
        return components.contains { part in spellings.contains { part.hasPrefix($0) } }
            || zip(components, components.dropFirst()).contains {
                !$0.hasSuffix("\\") && $1.hasPrefix(" ") && $1.contains("=")
            }
    }

    fileprivate static func ofSpaces(_ name: String, _ subject: String) -> RuleMistake? {
        name.trimmed == name ? nil : likely("\(subject) starts or ends with a space; remove it")
    }

    fileprivate static func ofAddress(_ text: String, any: String) -> RuleMistake? {
        guard let bytes = IPAddress.bytes(of: text) else {
            return certain(
                "the host \(quoted(text)) is not an IP address; names and ranges are not supported")
        }
        guard bytes.allSatisfy({ $0 == 0 }) else { return nil }
        return certain("no client connects from \(quoted(text)); use \(any) for every address")
    }

    fileprivate static func ofResource(_ resource: Resource, isPrefix: Bool) -> RuleMistake? {
        let name = resource.name
        let subject = "the \(resource.type.name) \(isPrefix ? "prefix" : "name") \(quoted(name))"
        if name == "*" {
            guard isPrefix else { return nil }
            return certain("* is not a wildcard as a prefix; use the literal name * for all names")
        }
        if resource.type == .user {
            guard isPrefix else { return ofOwner(name) }
            if name.hasPrefix("User:") || "User:".hasPrefix(name) { return ofStar(name, subject) }
            return certain("\(subject) matches no principal; start it with User:")
        }
        let list: RuleMistake? =
            name.contains(",")
            ? likely("\(subject) is one name, not a list; create an ACL for each name") : nil
        let found = ofStar(name, subject) ?? list ?? ofSpaces(name, subject)
        if resource.type != .topic || canMatchTopic(name, isPrefix: isPrefix) { return found }
        return certain(
            found?.text
                ?? "\(subject) matches no topic; use up to 249 letters, digits, '.', '_' and '-'")
    }

    /// Checks the name of a User resource, where only a lone `*` is the wildcard.
    private static func ofOwner(_ name: String) -> RuleMistake? {
        name == "User:*"
            ? certain("User:* is not a wildcard as a resource name; use * for all users")
            : ofPrincipal(name)
    }

    private static func ofStar(_ name: String, _ subject: String) -> RuleMistake? {
        name.contains("*")
            ? likely("* is not a wildcard in \(subject); use a prefix without *") : nil
    }

    private static func canMatchTopic(_ name: String, isPrefix: Bool) -> Bool {
        name.utf8.count <= 249 && (isPrefix || name != "." && name != "..")
            && name.allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber || "._-".contains($0)) }
    }

    fileprivate static func quoted(_ text: String) -> String { "'\(text.prefix(200))'" }
}

extension Acl {
    /// The most serious reason why the ACL may have no effect.
    package var mistake: RuleMistake? {
        let found = [
            RuleMistake.ofPrincipal(principal),
            RuleMistake.ofResource(resource, isPrefix: pattern == .prefixed),
            host == "*" ? nil : RuleMistake.ofAddress(host, any: "*"), operationMistake,
        ].compactMap { $0 }
        return found.first(where: \.isCertain) ?? found.first
    }

    private var operationMistake: RuleMistake? {
        // DeleteTopics also accepts Delete on the cluster, which Kafka does not report as valid.
        let valid = resource.type.operations + (resource.type == .cluster ? [.delete] : []) + [.all]
        guard !valid.contains(operation) else { return nil }
        return .certain(
            "\(operation.name) does not apply to a \(resource.type.name) resource; use one of "
                + valid.map(\.name).joined(separator: ", "))
    }
}

extension QuotaEntity {
    /// The reason why a quota of this entity may have no effect.
    package var mistake: RuleMistake? {
        if case .named(let address) = ip { return .ofAddress(address, any: "the default entity") }
        if case .named(let name) = user,
            let found = Self.defaultMistake(name, Self.userType) ?? .ofUser(name)
        {
            return found
        }
        guard case .named(let name) = clientID else { return nil }
        let subject = "the client id \(RuleMistake.quoted(name))"
        if let found = Self.defaultMistake(name, Self.clientIDType) { return found }
        guard name.contains("*") || name.contains(",") else { return .ofSpaces(name, subject) }
        return .likely("\(subject) is not a pattern or a list; set a quota for each client id")
    }

    private static func defaultMistake(_ name: String, _ type: String) -> RuleMistake? {
        guard ["default", "<default>", "*"].contains(name.lowercased()) else { return nil }
        return .likely(
            "the quota applies only to the \(type) named '\(name)'; to cover all, use the default "
                + "entity: millrace quota set --\(type) '<default>'")
    }
}
