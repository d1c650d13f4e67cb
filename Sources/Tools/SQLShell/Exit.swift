internal import Glibc
internal import QueryHost

/// Runs a command and ends the process, after reporting the command's error if it fails.
func runAndExit(_ command: () throws(HostError) -> Void) -> Never {
    do throws(HostError) {
        try command()
    } catch {
        Console.report(error)
        _exit(error.exitCode)
    }
    _exit(0)
}
