/// The shell command of `cluster roll --exec`.
package struct RestartCommand: Sendable {
    package let template: String

    package init(_ template: String) throws(OperationError) {
        guard template.contains("{id}") || template.contains("{host}") else {
            throw OperationError(
                "--exec must contain {id} or {host} to select the node, as in "
                    + "'ssh {host} sudo systemctl restart millrace'", .invalid)
        }
        self.template = template
    }

    /// Replaces the placeholders. The host comes from the cluster, so it is rejected unless it
    /// is harmless in any quoting context and cannot be taken for an option.
    package func text(id: Int32, host: String) throws(OperationError) -> String {
        let isPlain = host.utf8.allSatisfy { byte in
            let character = Character(Unicode.Scalar(byte))
            return byte < 128
                && (character.isLetter || character.isNumber || ".-_:".contains(character))
        }
        guard !template.contains("{host}") || isPlain && !host.isEmpty && !host.hasPrefix("-")
        else {
            throw OperationError(
                "node \(id) advertises \(host.debugDescription), which is not a valid host name "
                    + "or IP address; fix its listeners, or use only {id} in --exec", .rejected)
        }
        return template.replacing("{id}", with: "\(id)").replacing("{host}", with: host)
    }
}
