internal import MillraceBase
internal import MillraceHTTP
internal import MillraceNet
internal import MillraceStreams

/// A client of Iceberg's REST catalog API.
final class RESTCatalog: TableCatalog {
    private typealias Response = (status: Int, json: JSONTree)

    private let settings: IcebergCatalog
    private let context: ConnectorContext
    private let namespace: [String]
    private let name: String
    private let uri: String
    private var prefix = ""
    private var token: String?

    init(
        _ uri: String, _ settings: IcebergCatalog, database: String, table: String,
        context: ConnectorContext
    ) throws {
        (self.uri, self.settings, self.context) = (uri.withoutFinalSlashes, settings, context)
        (namespace, name) = (database.split(separator: ".").map(String.init), table)
        try logIn()
        let query = settings.warehouse.map { "?warehouse=" + HTTPCall.percentEncoded($0) } ?? ""
        let config = try check(send("config" + query), "read the configuration")
        let given = (config["overrides"]?["prefix"] ?? config["defaults"]?["prefix"])?.text ?? ""
        prefix = given.isEmpty ? "" : given.withoutFinalSlashes + "/"
    }

    private var tablesPath: String {
        "namespaces/\(HTTPCall.percentEncoded(namespace.joined(separator: "\u{1F}")))/tables"
    }
    private var tablePath: String { "\(tablesPath)/\(HTTPCall.percentEncoded(name))" }

    func load() throws -> TableMetadata? {
        let response = try send(tablePath)
        return response.status == 404
            ? nil : try TableMetadata(check(response, "load the table")["metadata"] ?? .null)
    }

    func create(_ table: NewTable) throws {
        // The user may lack the right to create a namespace that already exists.
        let parent = try send(
            "namespaces", object(["namespace": namespace, "properties": object([:])]))
        let response = try send(
            tablesPath,
            object([
                "name": name, "schema": table.schema.schema, "partition-spec": table.spec,
                "stage-create": false,
                "properties": table.properties.tree.setting(["format-version": "2"]),
            ]))
        if response.status == 404 { _ = try check(parent, "create the namespace") }
        if response.status != 409 { _ = try check(response, "create the table") }
    }

    func commit(_ change: TableChange, on base: TableMetadata) throws -> TableMetadata? {
        let identifier = object(["namespace": namespace, "name": name])
        let response = try send(
            tablePath, change.request(on: base).setting(["identifier": identifier]))
        guard response.status != 409 else { return nil }
        do { return try TableMetadata(check(response, "commit")["metadata"] ?? .null) } catch {
            throw (400...404).contains(response.status) ? CommitRefused(cause: error) : error
        }
    }

    private func logIn() throws {
        token = try settings.token.map(context.value)
        guard let credential = try settings.credential.map(context.value) else { return }
        let parts = credential.split(separator: ":", maxSplits: 1).map(String.init)
        var form = ["grant_type": "client_credentials", "scope": settings.scope]
        (form["client_id"], form["client_secret"]) = (parts.dropLast().first, parts.last)
        let body = form.map { "\($0)=\(HTTPCall.percentEncoded($1))" }.joined(separator: "&")
        let response = try exchange(
            settings.oauthServer ?? "\(uri)/v1/oauth/tokens", Array(body.utf8),
            [("Content-Type", "application/x-www-form-urlencoded")])
        token = response.json["access_token"]?.text
        guard token == nil else { return }
        // The response can repeat the secret.
        throw ConnectorError(
            "cannot log in to the Iceberg catalog \(uri): HTTP status \(response.status); check "
                + "the scope, and that the credential is CLIENT_ID:CLIENT_SECRET",
            needsAction: response.status < 500)
    }

    /// Sends GET, or POST if there is a body. An expired token is renewed once.
    private func send(_ path: String, _ body: JSONTree? = nil, renews: Bool = true) throws
        -> Response
    {
        var headers = [("Content-Type", "application/json")]
        if let token { headers.append(("Authorization", "Bearer \(token)")) }
        let response = try exchange("\(uri)/v1/\(prefix)\(path)", body?.bytes, headers)
        guard renews, token != nil, [401, 419].contains(response.status) else { return response }
        try logIn()
        return try send(path, body, renews: false)
    }

    private func exchange(_ url: String, _ body: [UInt8]?, _ headers: [(String, String)]) throws
        -> Response
    {
        do {
            let response = try HTTPCall.send(
                body == nil ? "GET" : "POST", url, headers: headers, body: body ?? [],
                alsoTrusting: settings.caFile.map { .file($0) }, bytesMax: 256 << 20,
                timeout: .seconds(30))
            return (response.status, JSONTree(response.body[...], depthMax: 256) ?? .null)
        } catch { throw ConnectorError("cannot reach the Iceberg catalog: \(error)") }
    }

    private func check(_ response: Response, _ action: String) throws -> JSONTree {
        let status = response.status
        if (200..<300).contains(status), response.json.members != nil { return response.json }
        var message =
            response.json["error"]?["message"]?.text ?? "the response is not from a REST catalog"
        if let token, !token.isEmpty { message = message.replacing(token, with: "***") }
        let isTransient = status >= 500 || [408, 429].contains(status)
        let fix =
            [401, 403, 419].contains(status)
            ? "; check the token or credential, and its permissions"
            : isTransient ? "" : "; check the catalog's URI and warehouse"
        throw ConnectorError(
            "cannot \(action) in the Iceberg catalog \(uri): "
                + "\(String(message.prefix(300)).escapedForDisplay()) (HTTP status "
                + "\(status))\(fix)",
            needsAction: !isTransient)
    }
}
