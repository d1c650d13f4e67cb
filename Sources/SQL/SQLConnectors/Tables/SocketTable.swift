internal import MillraceConnectors
internal import MillraceStreams
internal import SQLEngine
internal import SQLLanguage

/// The options of a `socket` table.
struct SocketTable {
    let source: SocketSource
    let layout: RecordLayout

    init(_ options: TableOptions) throws(ScriptError) {
        let host = options.require(try options.text("hostname"), "'hostname' = 'localhost'")
        let port = options.require(try options.number("port", in: 1...65535), "'port' = '9999'")
        let isText = options.table.columns.map(\.type) == [.string]
        layout = try RecordLayout(options, default: isText ? RowFormat(.raw) : nil)
        _ = try options.choice("byte-delimiter", ["10"])
        try options.finish()
        source = SocketSource(
            host: host ?? "", port: port ?? 0, skipsEmptyLines: layout.value.format.kind != .raw)
        let trial = Job(name: "trial")
        _ = trial.socketText(host: host ?? "", port: port ?? 0)
        if let problem = trial.problems.first { throw options.error("hostname", problem) }
    }
}
