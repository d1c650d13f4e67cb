/// The parts of `install.sh` that restart a service and wait for it.
///
/// They work on open and secure clusters alike, so `cluster secure` changes only scripts that an
/// earlier version generated, and keeps the lines that an operator added to them.
enum InstallScript {
    private static let installed = ClusterFolders.installed
    private static let pending = "restart-pending"
    private static let token = MonitoringFiles.tokenFile

    /// Quotes a word for the shell, unless it is plain.
    static func quoted(_ word: String) -> String {
        let isPlain = word.allSatisfy {
            $0.isASCII && ($0.isLetter || $0.isNumber || "/._-:,".contains($0))
        }
        return isPlain && !word.isEmpty ? word : "'\(word.replacing("'", with: #"'\''"#))'"
    }

    /// Records that a restart is due. The marker outlives a run of the script that fails.
    private static func compare(_ files: [String], unit: String) -> String {
        """
        for copy in */\(files[0]); do
            [ "$copy" -nt \(files[0]) ] || continue
            echo "$PWD/${copy%/*} has newer settings: move its files to $PWD and try again." >&2
            exit 1
        done
        for file in \(files.joined(separator: " ")); do
            [ ! -e $file ] || cmp -s $file \(installed)/$file ||
                touch \(installed)/\(unit).\(pending)
        done
        [ ! -e \(token) ] || install -m 640 -g millrace \(token) \(installed)/

        """
    }

    private static func restart(_ unit: String) -> String {
        """
        systemctl enable \(unit)
        # After a power cut, the service must find its program and its settings.
        sync
        if [ -e \(installed)/\(unit).\(pending) ]; then
            systemctl restart \(unit)
            rm \(installed)/\(unit).\(pending)
        else
            systemctl start \(unit)
        fi

        """
    }

    // MARK: Nodes

    /// The file in a node's directory with one line of `acl grant` flags per principal.
    static let grantsFile = "grants"
    static let nodeCredentials = "--ca ca.crt --cert node.crt --key node.key"

    private static let nodeCopy = "install -m 640 -g millrace server.properties node.key"

    static let copyNodeSettings =
        compare(["server.properties"], unit: "millrace") + """
            [ -e \(installed)/node.crt ] && [ -e \(installed)/millrace.\(pending) ] &&
                rolling=true || rolling=false
            \(nodeCopy)
            """

    /// - Parameter port: the port of the inter-broker listener.
    static func startNode(port: UInt16) -> String {
        restart("millrace") + #"""
            # On the broker port, a node's certificate is a super user.
            node="-b localhost:\#(port) \#(nodeCredentials)"
            id=$(sed -n 's/^ *node\.id[ =:]*\([0-9]*\).*/\1/p' server.properties | tail -n 1)
            timeout 60 sh -c "until millrace cluster describe $node 2>&1 |
                grep -q '^ *$id '; do sleep 0.2; done" ||
                { echo 'The node is not ready: see journalctl -u millrace' >&2; exit 1; }
            if $rolling && ! timeout 60 sh -c "until millrace cluster health $node; do
                sleep 0.2; done" >/dev/null 2>&1; then
                echo 'Wait for millrace cluster health to pass before the next restart.' >&2
            fi
            # The ACLs of the workers and the submitter. A secure cluster gets them only while it
            # has no ACLs, so that installing a host does not restore a revoked permission.
            if [ -s \#(grantsFile) ] &&
                grep -q '^super.users.*User:ANONYMOUS' server.properties; then
                xargs -L 1 millrace acl grant $node <\#(grantsFile) >/dev/null 2>&1 ||
                    echo "The workers' ACLs will be created when the last node is installed."
            elif [ -s \#(grantsFile) ]; then
                acls=$(millrace acl list $node -o json)
                echo "$acls" | grep -q principal ||
                    xargs -L 1 millrace acl grant $node <\#(grantsFile) >/dev/null
            fi

            """#
    }

    /// Updates a node's script from an earlier version.
    /// - Returns: nil if the generated lines have been edited.
    static func updated(node script: String, port: UInt16) -> String? {
        if script.contains(pending) { return script }
        guard script.contains(nodeCopy),
            let start = script.firstRange(of: "systemctl enable --now millrace\n"),
            let check = script[start.upperBound...].firstRange(of: "timeout 60 sh -c"),
            let end = script[check.upperBound...].firstRange(of: "exit 1; }\n")
        else { return nil }
        var text = String(script[..<start.lowerBound])
        text += script[start.upperBound..<check.lowerBound]
        return text.replacing(nodeCopy, with: copyNodeSettings)
            .replacing("timeout 5 millrace cluster describe", with: "timeout 5 millrace topic list")
            .replacing("--ca ca.crt >/dev/null", with: "\(nodeCredentials) >/dev/null")
            + startNode(port: port) + script[end.upperBound...]
    }

    // MARK: Workers

    private static let workerCopy = "install -m 644 worker.properties ca.crt"

    private static let poolKeyCopy = """
        if [ -e \(PoolKeyFiles.fileName) ]; then
            cmp -s \(PoolKeyFiles.fileName) \(PoolKeyFiles.installedFile) ||
                touch \(installed)/millrace-worker.\(pending)
            install -m 600 \(PoolKeyFiles.fileName) \(installed)/
        fi

        """

    static let copyWorkerSettings =
        compare(["worker.properties", "worker.crt", "ca.crt"], unit: "millrace-worker") + """
            credentials=
            if [ -e worker.key ]; then
                install -m 600 worker.crt worker.key \(installed)/
                credentials='--cert worker.crt --key worker.key'
            fi
            \(poolKeyCopy)\(workerCopy)
            """

    static let startWorker = restart("millrace-worker")

    /// Updates a worker's script from an earlier version.
    /// - Returns: nil if the generated lines have been edited.
    static func updated(worker script: String) -> String? {
        if script.contains(PoolKeyFiles.fileName) { return script }
        if script.contains(pending) {
            guard script.contains(workerCopy) else { return nil }
            return script.replacing(workerCopy, with: poolKeyCopy + workerCopy)
        }
        let start = "systemctl enable --now millrace-worker\n"
        guard script.contains(workerCopy), script.contains(start) else { return nil }
        return script.replacing(workerCopy, with: copyWorkerSettings)
            .replacing(start, with: startWorker)
            .replacing("--ca ca.crt 2>&1", with: "--ca ca.crt $credentials 2>&1")
    }
}
