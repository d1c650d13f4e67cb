internal import Glibc
internal import MillraceBase
internal import MillraceNet
internal import Server

/// The control sockets through which all commands for a host share one SSH login. Firewalls limit
/// logins: `ufw limit ssh` refuses the sixth in 30 seconds.
struct SharedConnections: Sendable {
    private let directory: String

    init() throws(CommandError) {
        // The path of a socket is limited to 107 bytes, which TMPDIR may exceed.
        let path = "/tmp/millrace-ssh-\(SecurityDefaults.secret(digits: 16))"
        guard mkdir(path, 0o700) == 0 else {
            throw CommandError("cannot create \(path): \(errorText(errno))")
        }
        directory = path

        // This shell's input ends when the process does, even if it is killed.
        let logout = """
            exec >/dev/null 2>&1
            trap '' HUP INT TERM
            read -r _
            for socket in \(path)/*.socket; do ssh -S "$socket" -O exit host; done
            rm -r \(path)
            """
        guard popen(logout, "we") != nil else {
            throw CommandError("cannot run sh: \(errorText(errno))")
        }
    }

    /// - Parameter logIn: Runs `ssh` with the given arguments. It is called if the host has no
    ///   connection, and by one thread at a time.
    /// - Returns: The arguments with which `ssh` uses the connection.
    func arguments(
        for address: String, logIn: ([String]) throws(CommandError) -> Void
    ) throws(CommandError) -> [String] {
        let path = "\(directory)/\(SHA256Digest.of(Array(address.utf8)).prefix(16))"
        let lock = open("\(path).lock", O_RDWR | O_CREAT | O_CLOEXEC, 0o600)
        defer { if lock >= 0 { close(lock) } }
        guard lock >= 0, flock(lock, LOCK_EX) == 0 else {
            throw CommandError("cannot lock \(path).lock: \(errorText(errno))")
        }

        let arguments = [
            "-S", "\(path).socket", "-o", "ControlMaster=auto", "-o", "ControlPersist=600",
        ]
        if access("\(path).socket", F_OK) != 0 { try logIn(arguments) }
        return arguments
    }
}
