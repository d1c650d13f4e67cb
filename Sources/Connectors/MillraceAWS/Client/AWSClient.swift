@_exported import AWSWire
internal import CMillraceCurl
internal import CMillraceCurlLink
package import MillraceStreams

/// A connector's `AWSConnection`, with credentials from the job's secrets.
package final class AWSClient: AWSTransport {
    private let connection: AWSConnection

    /// Reads the credentials. The first request connects.
    /// - Parameters:
    ///   - bucket: precedes the service in the public host name.
    ///   - stallSeconds: a request fails after this long below 1 KiB per second.
    package init(
        _ settings: AWSSettings, service: String, bucket: String? = nil,
        context: ConnectorContext, stallSeconds: Int = 30
    ) throws {
        // This reference makes libcurl a dependency of the executable, which packaging relies on.
        _ = curl_version()
        connection = AWSConnection(
            to: try settings.address(of: bucket.map { "\($0).\(service)" } ?? service),
            signer: try AWSSigner(settings, service: service, context: context),
            caFile: settings.caFile, caSetting: "caFile:", stallSeconds: stallSeconds
        ) { context.isCancelled }
    }

    package func send(_ request: AWSRequest) throws -> AWSResponse {
        do {
            return try connection.send(request)
        } catch let error as AWSError {
            throw ConnectorError(error)
        } catch is CancellationError {
            throw ConnectorError("the connector was stopped")
        }
    }
}

extension AWSSigner {
    /// Reads the credentials.
    init(_ settings: AWSSettings, service: String, context: ConnectorContext) throws {
        func checked(_ value: String, of secret: Secret) throws -> String {
            let text = AWSText.stripped(value)
            guard !text.isEmpty, text.utf8.allSatisfy({ (0x20..<0x7F).contains($0) }) else {
                throw ConnectorError(
                    "\(secret) must contain only the value, as one line of ASCII text",
                    needsAction: true)
            }
            return text
        }
        func read(_ secret: Secret) throws -> String {
            try checked(context.value(of: secret), of: secret)
        }
        let (key, secret) = (try read(settings.accessKeyID), try read(settings.secretAccessKey))
        let token = AWSText.stripped(try context.valueIfPresent(of: settings.sessionToken) ?? "")
        self.init(
            accessKeyID: key, secretAccessKey: secret,
            sessionToken: token.isEmpty ? nil : try checked(token, of: settings.sessionToken),
            region: settings.region, service: service)
    }
}
