internal import SQLConnectors

/// The manual's page with the options of the connectors.
package enum OptionReference {
    package static var page: String {
        let introduction = """
            # Connector options

            `make docs` generates this page from the option tables and from `.ci/reference/`.

            Each row has an option's usual name, followed by its synonyms. PySpark ignores the \
            letter case of names.
            An unknown option is an error in SQL, and a warning in PySpark.
            SQL accepts a secret option only as \
            [`${secret:NAME}`](../connectors/README.md#secrets); \
            PySpark also accepts the value.
            The sections from [formats](#formats-in-sql) on have further options of one language.

            """
        return ([introduction] + OptionTable.all.map(section)).joined(separator: "\n")
    }

    private static func section(_ table: OptionTable) -> String {
        var lines = [
            "## \(table.title)", "", "| PySpark | SQL | Default | Meaning |",
            "| --- | --- | --- | --- |",
        ]
        lines += table.options.map(row)
        for (language, names) in [("PySpark", table.ignoredInSpark), ("SQL", table.ignoredInSQL)]
        where !names.isEmpty {
            let patterns = names.map { $0.hasSuffix(".") ? "\($0)*" : $0 }
            lines += ["", "Without effect in \(language): \(list(patterns))."]
        }
        return lines.joined(separator: "\n") + "\n"
    }

    private static func row(_ option: ConnectorOption) -> String {
        let values =
            switch option.kind {
            case .text, .flag: ""
            case .number(let range) where range.upperBound == .max: " At least \(range.lowerBound)."
            case .number(let range): " From \(range.lowerBound) to \(range.upperBound)."
            case .choice(let choices): " Values: \(list(choices))."
            case .secret: " Secret."
            }
        let fallback = option.example == nil ? list(option.fallback.map { [$0] } ?? []) : "required"
        let cells = [list(option.spark), list(option.sql), fallback, option.summary + values]
        return "| " + cells.map { $0.replacing("|", with: "\\|") }.joined(separator: " | ") + " |"
    }

    private static func list(_ names: [String]) -> String {
        names.map { "`\($0)`" }.joined(separator: ", ")
    }
}
