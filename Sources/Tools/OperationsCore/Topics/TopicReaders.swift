package import MillraceClient
package import MillraceClientCore
internal import MillraceProtocol

extension ClusterOperations {
    /// How many topics are read at a time. Each needs a consumer with a thread.
    private static let readersMax = 8

    /// The settings for a new client, with all current brokers as bootstrap servers. The original
    /// bootstrap servers of a long-running process may be down.
    package func readerSettings() async throws(ClientError) -> ClientSettings {
        var settings = settings
        for broker in try await admin.describeCluster().brokers where !broker.isFenced {
            guard let port = UInt16(exactly: broker.port) else { continue }
            let address = BrokerAddress(host: broker.host, port: port)
            if !settings.bootstrap.contains(address) { settings.bootstrap.append(address) }
        }
        return settings
    }

    /// Opens another connection, on which a broker that hangs delays a list only briefly. The
    /// caller closes it.
    package func openWithShortTimeout() async throws(OperationError) -> ClusterOperations {
        do throws(ClientError) {
            var settings = try await readerSettings()
            settings.requestTimeout = min(settings.requestTimeout, .seconds(3))
            return ClusterOperations(admin: try await Admin.open(settings), settings: settings)
        } catch { throw OperationError(error) }
    }

    /// Reads something for each job, a few jobs at a time.
    /// - Returns: The results in the order of `jobs`.
    package static func readConcurrently<Value: Sendable>(
        _ jobs: [String],
        _ read: @escaping @Sendable (String) async throws(OperationError) -> Value
    ) async -> [Result<Value, OperationError>] {
        await withTaskGroup(of: (Int, Result<Value, OperationError>).self) { group in
            var results: [(Int, Result<Value, OperationError>)] = []
            for (index, job) in jobs.enumerated() {
                if index >= readersMax, let result = await group.next() { results.append(result) }
                group.addTask {
                    do throws(OperationError) {
                        return (index, .success(try await read(job)))
                    } catch { return (index, .failure(error)) }
                }
            }
            for await result in group { results.append(result) }
            return results.sorted { $0.0 < $1.0 }.map(\.1)
        }
    }
}
