/// The tables, views and functions that a script has declared, and the topics that it has used
/// without a declaration.
package final class Catalog {
    /// A table or a view.
    struct Entry {
        /// Nil for a view.
        var table: TableDefinition?
        var relation: Relation
        var declaration: String
        /// What `DESCRIBE` says about each column besides its type.
        var notes: [String] = []
        /// The declaration of a table, or that of a view with its place among the views.
        var syntax: CreateTableSyntax?
        var view: (syntax: ViewSyntax, number: Int)?

        var isInferred: Bool { table?.isInferred == true }
    }

    /// The columns that an inferred table has for the timestamp and the key of a record.
    package static let timeColumn = TableDefinition.timeColumn
    package static let keyColumn = "$key"

    /// Whether `*` leaves a table's column out.
    package static func isHidden(_ name: String) -> Bool { name == timeColumn || name == keyColumn }

    let environment: any ScriptEnvironment
    /// Set in the Spark dialect, where it replaces `entries`.
    var spark: (any SparkCatalog)?
    package internal(set) var settings: QuerySettings
    var entries: [String: Entry] = [:]
    /// By name in upper case.
    var functions: [String: PythonFunction] = [:]
    private var viewCount = 0
    /// Warnings that were not shown yet.
    var warnings: [ScriptError] = []

    init(environment: any ScriptEnvironment, settings: QuerySettings) {
        self.environment = environment
        self.settings = settings
    }

    package func function(named name: String) -> PythonFunction? { functions[name.uppercased()] }

    /// Adds a warning once, even if its query is bound several times.
    func warn(_ warning: ScriptError) {
        if !warnings.contains(warning) { warnings.append(warning) }
    }

    package var functionNames: [String] { functions.values.map(\.name).sorted() }

    func entry(named name: Identifier) throws(ScriptError) -> Entry {
        if let entry = entries[name.text] { return entry }
        let declaration: String?
        do { declaration = try environment.inferredDeclaration(of: name.text) } catch {
            var message = error.message
            if let near = ScriptError.nearest(to: name.text, among: entries.keys.sorted()) {
                message = "unknown table '\(name.text)'; did you mean '\(near)'? (\(message))"
            }
            throw ScriptError(message, at: name.position)
        }
        guard let declaration else {
            let known = Set(entries.keys).union(environment.topicNames()).sorted()
            throw .unknown("table", name.text, among: known, at: name.position)
        }
        do throws(ScriptError) {
            guard
                case .createTable(var syntax, _) = try Parser.statements(in: declaration).first?
                    .kind
            else { throw ScriptError("it is not a CREATE TABLE statement") }
            syntax.name = name
            syntax.isInferred = true
            let entry = try declaredTable(syntax, declaration: declaration)
            entries[name.text] = entry
            return entry
        } catch {
            throw ScriptError(
                "cannot infer the columns of topic '\(name.text)' (\(error.message)); declare it "
                    + "with CREATE TABLE", at: name.position)
        }
    }

    /// A table with the options of a hint in addition to its own.
    func applying(
        _ options: [SQLOption], to entry: Entry, named name: Identifier
    ) throws(ScriptError) -> Entry {
        guard !options.isEmpty else { return entry }
        guard var syntax = entry.syntax else { throw Self.hintOnView(name) }
        syntax.options.removeAll { own in options.contains { $0.key == own.key } }
        syntax.options = syntax.options + options
        syntax.name = name
        return try declaredTable(syntax, declaration: entry.declaration)
    }

    static func hintOnView(_ name: Identifier) -> ScriptError {
        ScriptError(
            "'\(name.text)' is not a table; put the OPTIONS hint on the table that it reads",
            at: name.position)
    }

    /// Binds a view's query, and gives its columns their declared names.
    func declaredView(_ view: ViewSyntax, declaration: String) throws(ScriptError) -> Entry {
        var relation = try QueryBinder(catalog: self).bind(view.query)
        if !view.columns.isEmpty {
            guard view.columns.count == relation.fields.count else {
                throw ScriptError(
                    "view '\(view.name.text)' names \(view.columns.count) columns, but its query "
                        + "has \(relation.fields.count)", at: view.name.position)
            }
            let fields = zip(view.columns, relation.fields).map {
                SQLField($0.text, $1.type, clock: $1.clock)
            }
            relation = Relation(.project(relation.references), inputs: [relation], fields: fields)
        }
        viewCount += 1
        return Entry(relation: relation, declaration: declaration, view: (view, viewCount))
    }
}
