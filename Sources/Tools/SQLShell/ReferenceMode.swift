internal import QueryHost
internal import SQLLanguage
internal import SQLRuntime

/// `millrace-sql function-reference PAGE` and `option-reference`, which `make docs` runs.
enum ReferenceMode {
    /// Prints the page with its tables generated again, and ends the process.
    static func runIfRequested(_ words: [String]) {
        let isOptions = words == ["option-reference"]
        guard isOptions || words.count == 2 && words[0] == "function-reference" else { return }
        runAndExit { () throws(HostError) in
            let page =
                isOptions
                ? OptionReference.page
                : FunctionReference.updated(page: try Script(path: words[1]).text)
            try Console.write(text: page, asJSON: false)
        }
    }
}
