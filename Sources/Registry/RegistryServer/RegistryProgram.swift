internal import Glibc
internal import MillraceClient
internal import MillraceHTTP
internal import MillraceNet

/// `millrace-registry`: loads the schemas and serves them until a signal ends the process.
@main
enum RegistryProgram {
    private static let bodyBytesMax = 4 << 20
    private static let log = LogSink().logger("registry")

    static func main() async {
        signal(SIGPIPE, SIG_IGN)
        signal(SIGHUP) { _ in TLSContextHolder.requestReload() }
        // Nothing needs saving, and the next writer aborts an open transaction.
        for number in [SIGTERM, SIGINT] { signal(number) { _ in _exit(0) } }
        let options: RegistryOptions
        let service: RegistryService
        let tls: TLSContextHolder?
        do {
            options = try RegistryOptions(Array(CommandLine.arguments.dropFirst()))
            tls = try options.https.map { try TLSContextHolder($0, role: .server) }
            let admin = try await Admin.open(options.client).limited(to: .seconds(5))
            service = RegistryService(options, admin: admin, log: log)
            await load(service.store, admin)
        } catch { fail("\(error)", exitCode: 64) }
        let server: HTTPServer
        do {
            server = try HTTPServer(
                host: options.host.filter { !"[]".contains($0) }, port: options.port, tls: tls,
                bodyBytesMax: bodyBytesMax, limit: HTTPConnectionLimit(connections: 512, log: log),
                deferred: { service.handle($0, $1) })
        } catch { fail("\(error); choose another address with --listen", exitCode: 1) }
        let host = options.host.isEmpty ? "localhost" : options.host
        let url = "\(tls == nil ? "http" : "https")://\(host):\(server.port)"
        print(options.writesJSON ? "{\"url\": \"\(url)\"}" : url)
        fflush(nil)
        while true {
            try? await Task.sleep(for: .seconds(1))
            if case .failed(let error) = tls?.reloadIfChanged() {
                log.warn("cannot reload the HTTPS certificate", ["error": "\(error)"])
            }
            await service.store.refresh()
            extendLifetime(server)
        }
    }

    /// Waits for the cluster, which may start later than the registry.
    private static func load(_ store: SchemaStore, _ admin: Admin) async {
        for attempt in 1... {
            do {
                try await SchemaTopic.prepare(admin)
                try await store.catchUp()
                break
            } catch .settings(let cause) {
                fail("cannot use the topic \(SchemaTopic.name): \(cause)", exitCode: 1)
            } catch {
                if SchemaWriter.isPermanent(error) {
                    fail(
                        "\(error); the registry's user requires Create, DescribeConfigs, Read and "
                            + "Write on topic \(SchemaTopic.name)", exitCode: 4)
                }
                if attempt % 30 == 3 { log.warn("waiting for the cluster", ["cause": "\(error)"]) }
            }
            try? await Task.sleep(for: .milliseconds(min(50 * attempt, 1000)))
        }
        let count = await store.schemaCount
        log.info("loaded the schemas topic", ["schemas": LogValue(count)])
    }

    private static func fail(_ message: String, exitCode: Int32) -> Never {
        let line = "millrace: \(message.escapedForDisplay())\n"
        _ = write(STDERR_FILENO, line, line.utf8.count)
        _exit(exitCode)
    }
}
