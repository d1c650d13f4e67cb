public import MillraceAWS
internal import MillraceBase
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
    /// Whether the caller has checked `warehouse`, and opens its files itself.
    package var isResolved = false
    /// The OAuth scope that is requested with a credential.
    public var scope = "catalog"
    /// The URL that issues tokens for a credential. The default is the catalog's own.
    public var oauthServer: String?
    /// A PEM file with CAs to trust for a REST catalog, in addition to the system's.
    public var caFile: String?
    /// HTTP headers for each request to a REST catalog.
    public var headers: [String: String] = [:]
    /// Further headers, whose values are secrets.
    public var secretHeaders: [String: Secret] = [:]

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
        guard let uri else {
            return isResolved ? nil : FileLocation.directoryOrS3(warehouse ?? "", aws).problem
        }
        guard [uri, oauthServer ?? uri].allSatisfy(RESTCatalog.isValid(url:)) else {
            return "a catalog's URL must have the form https://HOST[:PORT][/PATH], without a login"
        }
        for (name, value) in Array(headers) + Array(secretHeaders.mapValues { _ in "" }) {
            if let problem = RESTCatalog.problem(withHeader: name, value) { return problem }
        }
        return token != nil && credential != nil ? "give a token or a credential, not both" : nil
    }

    func open(
        database: String, table: String, context: ConnectorContext, isReadOnly: Bool = false,
        stores: @escaping TableFiles.Opener
    ) throws -> any TableCatalog {
        if let uri {
            return try RESTCatalog(uri, self, database: database, table: table, context: context)
        }
        var root = warehouse ?? ""
        if !root.contains("://"), !root.hasPrefix("/") || root.contains("/.") {
            if !isReadOnly { try stores(root).create() }
            if let real = SystemFiles.resolved(root) {
                root = real
            } else if !isReadOnly {
                throw ConnectorError("cannot resolve the path \(root)")
            }
        }
        let location = root.withoutFinalSlashes + (isTable ? "" : "/\(database)/\(table)")
        return FileCatalog(
            try TableFiles(at: location, open: stores), context: context, isReadOnly: isReadOnly)
    }
}

/// A partition field of an Iceberg table. A string literal partitions by the values of that column.
public struct IcebergPartition: Hashable, Sendable, ExpressibleByStringLiteral {
    /// What is derived from the column. Instants are divided in UTC.
    public enum Transform: String, Sendable {
        case identity, year, month, day, hour
    }

    let column: String
    let transform: PartitionTransform

    private init(column: String, _ transform: PartitionTransform) {
        self.transform = transform
        self.column = column
    }

    /// Partitions by a function of a column.
    public init(_ transform: Transform, of column: String) {
        self.init(column: column, .plain(transform))
    }

    /// Partitions by the values of a column.
    public init(stringLiteral column: String) { self.init(.identity, of: column) }

    /// Partitions by the day of a time or date column.
    public static func day(_ column: String) -> IcebergPartition { .init(.day, of: column) }

    /// Partitions by a hash of a column, into `count` buckets.
    public static func bucket(_ count: Int, of column: String) -> IcebergPartition {
        .init(column: column, .bucket(count))
    }

    /// Partitions by the first `width` characters or bytes of a column, or by a number rounded down
    /// to a multiple of `width`. For a decimal, the width is in units of its last digit.
    public static func truncate(_ width: Int, of column: String) -> IcebergPartition {
        .init(column: column, .truncate(width))
    }

    /// Parses `COLUMN`, `day(COLUMN)` or `bucket(N, COLUMN)`. Spark's plurals and Trino's order of
    /// arguments are also accepted.
    package init(parsing text: String) {
        let function = text.prefix { $0 != "(" }.lowercased()
        let inner = text.dropFirst(function.count + 1).dropLast()
        var arguments = inner.split(separator: ",").map {
            String($0.drop { $0 == " " }.reversed().drop { $0 == " " }.reversed())
        }
        if arguments.first.flatMap({ Int($0) }) == nil { arguments.reverse() }
        if text.hasSuffix(")"), ["bucket", "truncate"].contains(function), arguments.count == 2,
            let size = Int(arguments[0])
        {
            self.init(column: arguments[1], function == "bucket" ? .bucket(size) : .truncate(size))
        } else if text.hasSuffix(")"),
            let transform = Transform(rawValue: String(function.prefix { $0 != "s" }))
        {
            self.init(transform, of: String(inner))
        } else {
            self.init(.identity, of: text)
        }
    }
}
