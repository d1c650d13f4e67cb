internal import CommandIO
internal import Operations

/// `millrace completion`: a shell's script.
enum CompletionCommand {
    static let command = Command(
        path: ["completion"], summary: "Print a shell completion script",
        details: """
            bash:  source <(millrace completion bash)
            zsh:   millrace completion zsh > DIR/_millrace    (DIR must be in $fpath)
            fish:  millrace completion fish > ~/.config/fish/completions/millrace.fish
            """,
        arguments: [
            Argument("shell", choices: CompletionScript.shells, "bash, zsh or fish")
        ], hasOutput: false, run: run)

    private static func run(_ invocation: Invocation) throws(CLIError) -> ExitCode {
        let shell = invocation.argument(0) ?? ""
        guard CompletionScript.shells.contains(shell) else {
            throw .usage(
                "unsupported shell \"\(shell)\""
                    + NearestName.hint(shell, in: CompletionScript.shells)
                    + " (available: bash, zsh, fish)")
        }
        Terminal.write(
            CompletionScript.text(shell: shell, nouns: Millrace.nouns, topLevel: Millrace.topLevel))
        return .done
    }
}
