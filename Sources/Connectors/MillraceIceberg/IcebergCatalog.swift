internal import Glibc
public import MillraceAWS
internal import MillraceConnectors
public import MillraceStreams

/// Where Iceberg tables are registered and stored.
public struct IcebergCatalog: Sendable {
    var uri: String?
    var warehouse: String?
    var aws: AWSSettings
    var token: Secret?
    var credential: Secret?
    /// Whether `warehouse` is the location of the only table.
    var isTable = false
    /// The OAuth scope that is requested with a credential.
    public var scope = "catalog"
    /// The URL that issues tokens for a credential. The default is the catalog's own.
    public var oauthServer: String?
    /// A PEM file with CAs to trust for a REST catalog, in addition to the system's.
    public var caFile: String?

    /// Tables in `WAREHOUSE/DATABASE/TABLE`, without a catalog server.
    /// - Parameter warehouse: a directory, `s3://BUCKET/PREFIX` or `gs://BUCKET/PREFIX`.
    public static func hadoop(_ warehouse: String, aws: AWSSettings = AWSSettings())
        -> IcebergCatalog
    {
        IcebergCatalog(warehouse: TableFiles.normalized(warehouse), aws: aws)
    }

    /// A REST catalog.
    /// - Parameters:
    ///   - uri: the URL before `/v1`.
    ///   - token: a bearer token.
    ///   - credential: `CLIENT_ID:CLIENT_SECRET` for OAuth.
    ///   - aws: gives access to the tables' files.
    public static func rest(
        _ uri: String, warehouse: String? = nil, token: Secret? = nil, credential: Secret? = nil,
        aws: AWSSettings = AWSSettings()
    ) -> IcebergCatalog {
        IcebergCatalog(
            uri: uri, warehouse: warehouse, aws: aws, token: token, credential: credential)
    }

    /// One table of the `hadoop` kind, whatever its name.
    package static func location(_ location: String) -> IcebergCatalog {
        IcebergCatalog(
            warehouse: TableFiles.normalized(location), aws: AWSSettings(), isTable: true)
    }

    var problem: String? {
        guard let uri else { return FileLocation.directoryOrS3(warehouse ?? "", aws).problem }
        for url in [uri, oauthServer ?? uri] {
            guard url.hasPrefix("http://") || url.hasPrefix("https://"), !url.contains("@") else {
                return
                    "a catalog's URL must have the form https://HOST[:PORT][/PATH], without a login"
            }
        }
        return token != nil && credential != nil ? "give a token or a credential, not both" : nil
    }

    func open(
        database: String, table: String, context: ConnectorContext,
        stores: @escaping TableFiles.Opener
    ) throws -> any TableCatalog {
        if let uri {
            return try RESTCatalog(uri, self, database: database, table: table, context: context)
        }
        var root = warehouse ?? ""
        if !root.contains("://"), !root.hasPrefix("/") || root.contains("/.") {
            try stores(root).create()
            guard let real = realpath(root, nil) else {
                throw ConnectorError("cannot resolve the path \(root)")
            }
            root = String(cString: real)
            free(real)
        }
        let location = root.withoutFinalSlashes + (isTable ? "" : "/\(database)/\(table)")
        return FileCatalog(try TableFiles(at: location, open: stores), context: context)
    }
}

/// A partition field of an Iceberg table. A string literal partitions by the values of that column.
public struct IcebergPartition: Hashable, Sendable, ExpressibleByStringLiteral {
    /// What is derived from the column. Instants are divided in UTC.
    public enum Transform: String, Sendable {
        case identity, year, month, day, hour

        var sourceTypes: [String] {
            let others =
                self == .identity
                ? ["date", "time", "boolean", "int", "long", "string"]
                : self == .hour ? [] : ["date"]
            return ["timestamp", "timestamptz"] + others
        }
    }

    let column: String
    let transform: Transform

    /// Partitions by a function of a column.
    public init(_ transform: Transform, of column: String) {
        (self.transform, self.column) = (transform, column)
    }

    /// Partitions by the values of a column.
    public init(stringLiteral column: String) { self.init(.identity, of: column) }

    /// Partitions by the day of a time or date column.
    public static func day(_ column: String) -> IcebergPartition { .init(.day, of: column) }

    /// Parses `COLUMN` or `day(COLUMN)`. Spark's plurals are also accepted.
    package init(parsing text: String) {
        let function = text.prefix { $0 != "(" }.lowercased()
        if text.hasSuffix(")"),
            let transform = Transform(rawValue: String(function.prefix { $0 != "s" }))
        {
            self.init(transform, of: String(text.dropFirst(function.count + 1).dropLast()))
        } else {
            self.init(.identity, of: text)
        }
    }
}
