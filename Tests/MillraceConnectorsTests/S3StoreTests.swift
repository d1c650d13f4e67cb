import MillraceAWS
import MillraceConnectors
import MillraceStreams
import Testing

/// The S3 file store against scripted responses.
@Suite struct S3StoreTests {
    private final class Script: AWSTransport {
        var responses: [AWSResponse] = []
        var requests: [AWSRequest] = []
        /// Is thrown for the status 0.
        var failure = ConnectorError("the transfer was cut off")

        func send(_ request: AWSRequest) throws -> AWSResponse {
            requests.append(request)
            try #require(!responses.isEmpty, "unexpected request \(request)")
            let response = responses.removeFirst()
            if response.status == 0 { throw failure }
            return response
        }

        func add(_ status: Int, _ body: String = "", _ headers: [String: String] = [:]) {
            responses.append(AWSResponse(status: status, headers: headers, body: Array(body.utf8)))
        }

        func addError(_ status: Int, _ code: String) {
            add(status, "<Error><Code>\(code)</Code></Error>")
        }

        func addPage(_ keys: [String], next: String? = nil, isEncoded: Bool = true) {
            let objects = keys.map {
                "<Contents><Key>\($0)</Key><ETag>&quot;e&#34;</ETag><Size>10</Size></Contents>"
            }
            let parts = [
                "<?xml version=\"1.0\"?>\n<ListBucketResult xmlns=\"a/b\"><Prefix/>",
                objects.joined(), "<IsTruncated>\(next != nil)</IsTruncated>",
                next.map { "<NextContinuationToken>\($0)</NextContinuationToken>" } ?? "",
                isEncoded ? "<EncodingType>url</EncodingType>" : "", "</ListBucketResult>",
            ]
            add(200, parts.joined())
        }
    }

    private let script = Script()
    private let file = FileEntry(path: "a", size: 10, version: "\"e\"")

    private func store(
        _ url: String = "s3://logs/in", endpoint: String? = "http://127.0.0.1:1",
        retries: BucketRetries = BucketRetries(timeout: .zero, firstPause: .zero)
    ) throws -> S3Store {
        S3Store(
            try S3Address(url), AWSSettings(endpoint: endpoint), transport: script,
            context: ConnectorContext(job: "j", name: "c"), retries: retries, partBytes: 4)
    }

    private func expectError(_ text: String, _ body: () throws -> Void) {
        let error = #expect(throws: ConnectorError.self, performing: body)
        #expect(error?.description.contains(text) == true, "\(error as Any)")
    }

    @Test func aListingFollowsPagesDecodesKeysAndSkipsHiddenFiles() throws {
        script.addPage(["in/", "in/a+b%2B%C3%A9", "in/_x/a", "in/d/.a", "in/d/"], next: "t+%41=")
        script.addPage([], next: "u")
        script.addPage(["in/d/a+&lt;%20", "other/a"], isEncoded: false)
        var files: [FileEntry] = []
        try store().list { files.append($0) }
        #expect(files.map(\.path) == ["a b+é", "d/a+<%20"])
        #expect(files.allSatisfy { $0.size == 10 && $0.version == "\"e\"" })
        #expect(script.requests[1].query.contains { $0 == ("continuation-token", "t+%41=") })
        #expect(script.requests[1].query.contains { $0 == ("prefix", "in/") })
    }

    @Test func aURLCanNameOneObject() throws {
        let store = try store("s3://logs/one/a.json")
        script.addPage([])
        script.addPage(["one/a.json"], next: "t")
        var files: [FileEntry] = []
        try store.list { files.append($0) }
        script.add(206, "0123", ["content-range": "bytes 0-3/10"])
        #expect(try store.read(try #require(files.first), at: 0, count: 4) == Array("0123".utf8))
        #expect(files.count == 1 && script.requests.last?.path == "/logs/one/a.json")
        #expect(script.requests.last?.unsignedHeaders == ["accept-encoding": "gzip"])
    }

    @Test func anErrorInASuccessfulResponseAndABadDigestAreRetried() throws {
        script.addError(200, "InternalError")
        script.addError(400, "BadDigest")
        script.add(200)
        try store().write("a", contents: [1])
        #expect(script.requests.count == 3)
        for _ in 0..<4 { script.addError(200, "InternalError") }
        expectError("InternalError") { try store().write("a", contents: [1]) }
    }

    @Test func anArchivedObjectIsABadFile() throws {
        script.addError(403, "InvalidObjectState")
        let fault = #expect(throws: BadFile.self) { try store().read(file, at: 0, count: 4) }
        #expect(fault?.text.contains("archived; restore it") == true)
    }

    @Test func cloudStorageURLsHaveGooglesEndpoint() throws {
        let address = try S3Address("gs://logs/in")
        #expect(address.description == "gs://logs/in")
        #expect(address.settings(from: AWSSettings()).endpoint == "https://storage.googleapis.com")
        #expect(FileLocation.directoryOrS3("gs://logs/in").problem == nil)
    }

    @Test func anIncompleteListingIsAnError() throws {
        let root = { "<ListBucketResult>\($0 as String)</ListBucketResult>" }
        for body in [
            "", "<html></html>", "<ListBucketResult><Name>logs</Name>",
            root("<IsTruncated>true</IsTruncated>"), root("<Contents><Key>in/a</Key></Contents>"),
            root("<Name>&#xD800;</Name>"), String(repeating: "<a>", count: 1000),
        ] {
            script.add(200, body)
            expectError("not a valid ListObjectsV2") { try store().list { _ in } }
        }
        for token in ["a", "b", "a"] { script.addPage([], next: token) }
        expectError("not a valid ListObjectsV2") { try store().list { _ in } }
    }

    @Test func smallReadsShareLargeParts() throws {
        for (range, text) in [("1-4", "1234"), ("5-8", "5678"), ("9-9", "9")] {
            script.add(206, text, ["content-range": "bytes \(range)/10", "etag": "\"e\""])
        }
        let store = try store()
        let texts = try [(1, 2), (3, 3), (6, 100), (10, 1)].map { offset, count in
            String(decoding: try store.read(file, at: offset, count: count) ?? [0], as: UTF8.self)
        }
        #expect(texts == ["12", "345", "6789", ""])
        #expect(
            script.requests.map { $0.headers["range"] } == ["bytes=1-4", "bytes=5-8", "bytes=9-9"])
        #expect(script.requests.allSatisfy { $0.headers["if-match"] == "\"e\"" })
    }

    @Test func aReadNeverReturnsOtherBytes() throws {
        let read = { try store().read(file, at: 4, count: 4) }
        script.addError(404, "NoSuchKey")
        #expect(try read() == nil)
        script.addError(404, "NoSuchBucket")
        expectError("bucket does not exist") { _ = try read() }
        script.addError(412, "PreconditionFailed")
        expectError("s3://logs/in/a changed") { _ = try read() }
        script.add(206, "4567", ["content-range": "bytes 4-7/10", "etag": "\"other\""])
        expectError("changed") { _ = try read() }
        script.add(200, "0123")
        script.add(206, "0123", ["content-range": "bytes 0-3/10"])
        script.add(206, "", ["content-range": "bytes 4-7/10"])
        for _ in 0..<3 { expectError("range requests") { _ = try read() } }
    }

    @Test func serverErrorsAreRetriedAFewTimes() throws {
        script.addError(503, "SlowDown")
        script.add(500)
        script.add(200)
        try store().write("a", contents: [1])
        #expect(script.requests.map(\.body) == [[1], [1], [1]])
        for _ in 0..<4 { script.addError(503, "SlowDown") }
        let error = #expect(throws: ConnectorError.self) { try store().write("a", contents: []) }
        #expect(error == ConnectorError("s3:PutObject on s3://logs/in/a failed: SlowDown"))
    }

    @Test func aProgramOutlastsErrorsAndBrokenTransfers() throws {
        for status in [503, 0, 429, 408, 0, 500, 502, 0, 200] { script.add(status) }
        let store = try store(retries: BucketRetries(firstPause: .zero))
        try store.write("a", contents: [1])
        #expect(script.requests.count == 9)

        script.failure = ConnectorError("the certificate is not trusted", needsAction: true)
        script.add(0)
        expectError("not trusted") { try store.write("a", contents: [1]) }
        #expect(script.requests.count == 10)
    }

    @Test func aProgramThatIsStoppingGivesUp() throws {
        for _ in 0..<4 { script.addError(503, "SlowDown") }
        let store = try store(retries: BucketRetries(firstPause: .zero) { true })
        expectError("SlowDown") { try store.write("a", contents: []) }
        #expect(script.requests.count == 4)
    }

    @Test func aRefusedHeadRequestIsNotAMissingFile() throws {
        script.add(200)
        script.add(404)
        #expect(try [store().exists("a"), store().exists("a")] == [true, false])
        script.add(403)
        script.addError(403, "InvalidAccessKeyId")
        expectError("'aws-access-key-id'") { _ = try store().exists("a") }
        script.add(301, "", ["x-amz-bucket-region": "eu-west-1"])
        expectError("region eu-west-1") { _ = try store().exists("a") }
    }

    @Test func theBucketIsInThePathWithAnEndpointOrADot() throws {
        for store in try [store(), store(endpoint: nil), store("s3://a.b", endpoint: nil)] {
            script.add(200)
            try store.write("k", contents: [])
        }
        #expect(script.requests.map(\.path) == ["/logs/in/k", "/in/k", "/a.b/k"])
        let long = String(repeating: "x", count: 1022)
        expectError("1025 bytes") { try store().write(long, contents: []) }
    }
}
