internal import SQLLanguage
internal import SparkWire

extension Session {
    /// Gives the rest of the current request the settings of a checkpoint, except those that the
    /// program has set. The ANSI mode replaces only the default of a package, in the whole session.
    /// - Returns: whether the query's settings have changed.
    func apply(_ pinned: [String: String], isANSI: Bool) throws(SparkError) -> Bool {
        let before = querySettings
        if data.impliedANSI == !isANSI { try data.configure { $0.keepANSI(isANSI) } }
        RequestScope.current?.pinned = pinned

        let after = querySettings
        let kept = after.pinned.filter { before.pinned[$0.key] != $0.value }.map { "\($0)=\($1)" }
        if !kept.isEmpty {
            let list = kept.sorted().joined(separator: ", ")
            server.announce([
                "millrace: note: a query continues with the settings that its checkpoint pins, "
                    + "which matter only if it uses those formats: \(list). Set one to override it"
            ])
        }
        return after != before
    }
}
