internal import MillraceBase
package import MillraceConnectors
package import MillraceStreams

/// The objects under an S3 prefix.
package final class S3Store: ManagedFileStore {
    /// A range of an object that was read ahead.
    private struct Part {
        var file: FileEntry
        var offset: Int64
        var bytes: [UInt8]
    }

    private static let keyBytesMax = 1024

    /// The directory that paths are relative to.
    private var address: S3Address
    private let location: S3Address
    private let settings: AWSSettings
    private let transport: any AWSTransport
    private let context: ConnectorContext
    private let partBytes: Int
    private let retries: BucketRetries
    private var part: Part?

    private var isGoogle: Bool { settings.endpoint?.contains(".googleapis.com") == true }

    package init(
        _ address: S3Address, _ settings: AWSSettings, transport: any AWSTransport,
        context: ConnectorContext, retries: BucketRetries, partBytes: Int = 8 << 20
    ) {
        self.address = address
        self.settings = settings
        self.transport = transport
        location = address
        self.context = context
        self.partBytes = partBytes
        self.retries = retries
    }

    package func list(_ visit: (FileEntry) throws -> Void) throws {
        address = location
        var isEmpty = true
        try list(prefix: address.prefix, onlyFirst: false) { object in
            isEmpty = false
            guard let path = visiblePath(ofKey: object.path) else { return }
            try visit(FileEntry(path: path, size: object.size, version: object.version))
        }
        guard isEmpty, let (directory, name) = location.asObject else { return }
        let key = directory.prefix + name
        do {
            try list(prefix: key, onlyFirst: true) { object in
                guard object.path.utf8.elementsEqual(key.utf8) else { return }
                address = directory
                try visit(FileEntry(path: name, size: object.size, version: object.version))
            }
        } catch let error as ConnectorError where error.needsAction {
            // A policy may allow listing only the prefix with its slash.
        }
    }

    package func list(
        where includes: (String, Bool) -> Bool, visit: (FileEntry) throws -> Void
    ) throws {
        try list(prefix: address.prefix, onlyFirst: false) { object in
            guard object.path.utf8.starts(with: address.prefix.utf8) else { return }
            let key = Array(object.path.utf8.dropFirst(address.prefix.utf8.count))
            for end in key.indices where key[end] == UInt8(ascii: "/") {
                guard includes(String(decoding: key[..<end], as: UTF8.self), true) else { return }
            }
            // A key that ends with a slash marks a directory.
            guard key.last ?? UInt8(ascii: "/") != UInt8(ascii: "/") else {
                if key.isEmpty { _ = includes("", true) }
                return
            }
            var file = object
            file.path = String(decoding: key, as: UTF8.self)
            if includes(file.path, false) { try visit(file) }
        }
    }

    package func entry(_ name: String) throws -> FileEntry? {
        var found: FileEntry?
        try list(prefix: address.prefix + name, onlyFirst: true) { object in
            if object.path.utf8.elementsEqual((address.prefix + name).utf8) { found = object }
        }
        found?.path = name
        return found
    }

    package func remove(_ path: String) throws {
        let response = try send(try request("DELETE", path))
        guard !(200..<300).contains(response.status), response.status != 404 else { return }
        throw AWSFailure(response).error("s3:DeleteObject on \(address)/\(path)", settings)
    }

    package func create() {}

    /// - Parameter visit: gets entries whose paths are whole keys.
    private func list(prefix: String, onlyFirst: Bool, _ visit: (FileEntry) throws -> Void) throws {
        let action = "s3:ListBucket on \(address)"
        let path = address.isInHostName(settings) ? "/" : "/\(address.bucket)"
        var token = String?.none
        var tokens = Set<String>()
        repeat {
            var request = AWSRequest(method: "GET", path: path, responseBytesMax: 8 << 20)
            request.query = [("list-type", "2"), ("encoding-type", "url")]
            request.query.append(("prefix", prefix))
            if onlyFirst { request.query.append(("max-keys", "1")) }
            if let token { request.query.append(("continuation-token", token)) }
            let response = try send(request)
            guard response.status == 200 else { throw AWSFailure(response).error(action, settings) }
            guard let page = S3Listing(response.body),
                page.continuationToken.map({ tokens.insert($0).inserted }) ?? true
            else {
                throw ConnectorError(
                    "\(action) failed: the response is not a valid ListObjectsV2 result; check "
                        + "that the endpoint is an S3 service")
            }
            for object in page.objects {
                var file = FileEntry(path: object.key, size: object.size, version: object.etag)
                file.modified = object.modified
                try visit(file)
            }
            token = page.continuationToken
        } while token != nil && !onlyFirst
    }

    package func read(_ file: FileEntry, at offset: Int64, count: Int) throws -> [UInt8]? {
        guard offset >= 0, offset < file.size, count > 0 else { return [] }
        let wanted = Int(min(Int64(count), file.size - offset))
        var bytes: [UInt8] = []
        while bytes.count < wanted {
            let position = offset + Int64(bytes.count)
            if let part, part.file == file, position >= part.offset,
                position - part.offset < part.bytes.count
            {
                let start = Int(position - part.offset)
                bytes += part.bytes[start...].prefix(wanted - bytes.count)
            } else {
                part = nil
                guard let next = try fetch(file, at: position, count: partBytes) else { return nil }
                part = Part(file: file, offset: position, bytes: next)
            }
        }
        return bytes
    }

    package func exists(_ path: String) throws -> Bool {
        var request = try request("HEAD", path)
        var response = try send(request)
        if (400...403).contains(response.status) {
            // A response to HEAD has no body. The same request as GET returns the cause.
            request.method = "GET"
            request.headers = ["range": "bytes=0-0"]
            response = try send(request)
        }
        if [200, 206, 416].contains(response.status) { return true }
        if response.status == 404 { return false }
        throw AWSFailure(response).error("s3:GetObject on \(address)/\(path)", settings)
    }

    package func write(_ path: String, contents: [UInt8]) throws {
        _ = try put(path, contents, condition: [:])
    }

    package func writeIfAbsent(_ path: String, contents: [UInt8]) throws -> Bool {
        try put(
            path, contents,
            condition: isGoogle ? ["x-goog-if-generation-match": "0"] : ["if-none-match": "*"])
    }

    /// - Returns: whether the condition was met.
    private func put(_ path: String, _ contents: [UInt8], condition: [String: String]) throws
        -> Bool
    {
        var request = try request("PUT", path)
        request.headers = ["content-type": "application/octet-stream"]
        request.body = contents
        // A bucket with Object Lock requires a checksum.
        let digest = try KinesisBytes.md5(contents[...]).bigEndian
        request.headers["content-md5"] = Base64.encode(
            withUnsafeBytes(of: digest, Array.init))
        request.headers.merge(condition) { $1 }
        let response = try send(request)
        if (200..<300).contains(response.status) { return true }
        if response.status == 412, !condition.isEmpty { return false }
        throw AWSFailure(response).error("s3:PutObject on \(address)/\(path)", settings)
    }

    /// Downloads the part that starts at `offset`.
    /// - Returns: at least one byte, or nil if the object no longer exists.
    private func fetch(_ file: FileEntry, at offset: Int64, count most: Int) throws -> [UInt8]? {
        let name = "\(address)/\(file.path)"
        let count = Int(min(Int64(most), file.size - offset))
        let range = "\(offset)-\(offset + Int64(count) - 1)"
        var request = try request("GET", file.path)
        request.responseBytesMax = max(partBytes, count)
        request.headers["range"] = "bytes=\(range)"
        // Otherwise Cloud Storage decompresses an object with `Content-Encoding: gzip`, and ignores
        // the range.
        request.unsignedHeaders["accept-encoding"] = "gzip"
        if !file.version.isEmpty { request.headers["if-match"] = file.version }
        let response = try send(request)
        // No action is needed yet: the retry compares the new version with what was read.
        let changed = ConnectorError(
            "\(name) changed while it was being read; write new data to a new object")
        if response.status == 412 || response.status == 416 { throw changed }
        guard response.status == 200 || response.status == 206 else {
            let failure = AWSFailure(response)
            if failure.code == "NoSuchKey" { return nil }
            guard failure.code != "InvalidObjectState" else {
                throw BadFile(
                    "the object is archived; restore it with `aws s3api restore-object`, or "
                        + "exclude it with matching:", mayEnd: true)
            }
            throw failure.error("s3:GetObject on \(name)", settings)
        }
        // A compatible server or a proxy may ignore If-Match or Range.
        if let tag = response.headers["etag"], !file.version.isEmpty,
            tag.filter({ $0 != "\"" }) != file.version.filter({ $0 != "\"" })
        {
            throw changed
        }
        let isRequestedRange =
            response.status == 200
            ? count == file.size
            : response.headers["content-range"] == "bytes \(range)/\(file.size)"
        guard isRequestedRange, response.body.count == count else {
            throw ConnectorError(
                "s3:GetObject on \(name) failed: the server did not return the bytes \(range) of "
                    + "\(file.size); the endpoint must support range requests")
        }
        return response.body
    }

    /// The key without the prefix; nil for a hidden file or a directory marker.
    private func visiblePath(ofKey key: String) -> String? {
        let slash = UInt8(ascii: "/")
        let path = Array(key.utf8.dropFirst(address.prefix.utf8.count))
        guard key.utf8.starts(with: address.prefix.utf8), (path.last ?? slash) != slash else {
            return nil
        }
        let isHidden = path.split(separator: slash).contains {
            $0.first == UInt8(ascii: ".") || $0.first == UInt8(ascii: "_")
        }
        return isHidden ? nil : String(decoding: path, as: UTF8.self)
    }

    private func request(_ method: String, _ path: String) throws -> AWSRequest {
        let key = address.prefix + path
        guard key.utf8.count <= Self.keyBytesMax else {
            throw ConnectorError(
                "an object key under \(address) has \(key.utf8.count) bytes; the limit is "
                    + "\(Self.keyBytesMax); use a shorter prefix", needsAction: true)
        }
        let root = address.isInHostName(settings) ? "/" : "/\(address.bucket)/"
        return AWSRequest(method: method, path: root + key, responseBytesMax: 1 << 20)
    }

    private func send(_ request: AWSRequest) throws -> AWSResponse {
        try retries.send(request, to: settings, through: transport, context: context)
    }
}

extension S3Store: ReadAheadStore {
    package func read(_ file: FileEntry, only range: Range<Int>) throws -> [UInt8]? {
        try fetch(file, at: Int64(range.lowerBound), count: range.count)
    }
}

extension S3Store: RenamingFileStore {
    package func checkPath(_ path: String) throws { _ = try request("PUT", path) }

    package func names(startingWith prefix: String) throws -> [String] {
        var names: [String] = []
        try list(prefix: address.prefix + prefix, onlyFirst: false) { object in
            let name = object.path.utf8.dropFirst(address.prefix.utf8.count)
            if !name.contains(UInt8(ascii: "/")) {
                names.append(String(decoding: name, as: UTF8.self))
            }
        }
        return names
    }

    package func rename(_ files: [(name: String, path: String)]) throws -> [String] {
        var missing: [String] = []
        for (name, path) in files {
            if try copy(name, to: path) { try remove(name) } else { missing.append(path) }
        }
        return missing
    }

    /// Copies on the server. That has the same limit of 5 GB as the upload in `put`.
    /// - Returns: false if the object does not exist.
    private func copy(_ name: String, to path: String) throws -> Bool {
        var request = try request("PUT", path)
        request.headers[isGoogle ? "x-goog-copy-source" : "x-amz-copy-source"] =
            PercentEncoding.path.encoded(
                "\(address.bucket)/\(address.prefix)\(name)")
        let response = try send(request)
        let action = "s3:GetObject on \(address)/\(name) with s3:PutObject on \(address)/\(path)"
        guard (200..<300).contains(response.status) else {
            let failure = AWSFailure(response)
            if failure.code == "NoSuchKey" { return false }
            throw failure.error(action, settings)
        }
        guard response.body.firstRange(of: Array("CopyObjectResult".utf8)) != nil else {
            throw ConnectorError(
                "\(action) failed: the response is not a CopyObject result; the endpoint must "
                    + "support CopyObject")
        }
        return true
    }
}
