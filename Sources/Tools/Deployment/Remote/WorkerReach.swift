internal import MillraceBase
internal import MillraceNet
internal import Server

/// Checks that each worker can reach the port at which the others accept job processes.
enum WorkerReach {
    static func check(
        _ hosts: [(host: ClusterInventory.Host, facts: HostFacts)], over shell: RemoteShell
    )
        -> [HostFinding]
    {
        let workers = hosts.filter { $0.host.nodeID == nil }
        guard workers.count > 1 else { return [] }
        let targets = workers.compactMap { host, facts -> (name: String, address: String)? in
            guard let (given, port) = host.peerAddress,
                let own = given ?? facts.all("source").lazy.compactMap(address).first
            else { return nil }
            return (host.name, "\(own):\(port)")
        }
        let results = inParallel(workers.map(\.host)) { host throws(CommandError) in
            let others = targets.filter { $0.name != host.name }
            let outcome = try shell.run(
                HostScripts.reach, arguments: others.map(\.address), input: [], on: host.address,
                timeout: .seconds(60))
            let facts = HostFacts(output: outcome.outputText, interval: 0...0)
            guard facts.has("probed") else {
                throw CommandError(
                    "the checks did not finish on \(host.address): \(outcome.errorText)")
            }
            return others.filter { facts.has("blocked", $0.address) }
                .map { "worker \($0.name) at \($0.address)" }
        }
        return zip(workers, results).map { worker, result in
            var problem: String?
            switch result {
            case .failure(let error): problem = error.description
            case .success(let blocked) where !blocked.isEmpty:
                problem =
                    "cannot reach \(blocked.joined(separator: ", ")): open that TCP port between "
                    + "the workers in the firewall, or set millrace.worker.listener"
            case .success: break
            }
            return HostFinding(
                host: worker.host.name, check: "workers", status: problem == nil ? .pass : .failure,
                message: problem ?? "reaches the other workers")
        }
    }

    /// Reads an address of /proc/net, whose words of 32 bits are little-endian.
    /// - Returns: nil on loopback.
    private static func address(_ hex: String) -> String? {
        let digits = Array(hex)
        let words = stride(from: 0, to: digits.count, by: 8).compactMap {
            UInt32(String(digits[$0...].prefix(8)), radix: 16)?.byteSwapped
        }
        let text =
            words.count == 1
            ? [24, 16, 8, 0].map { "\(words[0] >> $0 & 255)" }.joined(separator: ".")
            : words.flatMap { [$0 >> 16, $0 & 0xFFFF] }.map { String($0, radix: 16) }
                .joined(separator: ":")
        return IPAddress(text).flatMap { $0.isLoopback ? nil : "\($0)" }
    }
}
