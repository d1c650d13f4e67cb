internal import CommandIO
internal import Operations

/// The form of results on standard output.
enum OutputForm: String {
    case text, wide, json
}

extension Invocation {
    /// Prints a result in the form that was asked for.
    func show(_ listing: Listing) {
        switch output {
        case .json: write(listing.json)
        case .text, .wide:
            Terminal.write(
                listing.table(wide: output == .wide, headers: !has("no-headers")))
        }
    }

    /// Prints a document; one of many stands on one line.
    func write(_ document: JSONValue) {
        Terminal.write(document.text(indented: watchInterval == nil) + "\n")
    }

    /// Prints what was done: a sentence on standard error for people, a document for programs.
    func report(_ sentence: String, json: JSONValue) {
        if output == .json {
            write(json)
        } else {
            Terminal.note(sentence)
        }
    }

    /// Asks before something destructive, unless `--yes` is there.
    func confirm(_ question: String) throws(CLIError) {
        guard !has("yes"), !Terminal.confirm(question) else { return }
        throw .usage("\(question) Not confirmed; pass --yes to proceed")
    }
}
