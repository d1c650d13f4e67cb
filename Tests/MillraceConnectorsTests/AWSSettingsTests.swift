import MillraceAWS
import MillraceConnectors
import MillraceStreams
import Testing

/// Endpoints, S3 URLs and error messages. Nothing here opens a connection.
@Suite struct AWSSettingsTests {
    @Test func publicEndpointsFollowTheRegion() throws {
        let ireland = try AWSSettings(region: "eu-west-1", endpoint: "").address(of: "kinesis")
        #expect("\(ireland)" == "https://kinesis.eu-west-1.amazonaws.com")
        let china = try AWSSettings(region: "cn-north-1").address(of: "logs.s3")
        #expect("\(china)" == "https://logs.s3.cn-north-1.amazonaws.com.cn")
        for region in ["", "eu west", "x.example/"] {
            #expect(AWSSettings(region: region).problem?.contains("region") == true)
        }
    }

    @Test(arguments: [
        ("HTTP://LocalHost:9000/", "http://localhost:9000", true),
        ("http://127.0.0.2:80", "http://127.0.0.2", true),
        ("https://[::1]:443", "https://[::1]", true),
        ("https://127.0.0.1.example:8443", "https://127.0.0.1.example:8443", false),
    ])
    func endpointsAreNormalized(text: String, expected: String, isLoopback: Bool) throws {
        let address = try AWSSettings(endpoint: text).address(of: "s3")
        #expect("\(address)" == expected && address.isLoopback == isLoopback)
    }

    @Test(arguments: [
        "http://user:hunter2@localhost", "localhost:9000", "file:///hunter2", "http://",
        "http://localhost/hunter2", "http://localhost?hunter2", "http://localhost:hunter2",
        "http://localhost:0", "http://localhost:65536", "http://[::1", "http://[::1]x1",
        "http://localhost\r\nhunter2",
    ])
    func invalidEndpointsAreRefusedAndNotRepeated(text: String) throws {
        let problem = try #require(
            FileLocation.s3("s3://logs", AWSSettings(endpoint: text)).problem)
        #expect(problem.contains("endpoint") && !problem.contains("hunter2"))
    }

    @Test(arguments: [
        "s3://key:hunter2@logs/x", "s3://key:hunter2/x@logs/x", "s3://", "s3:///hunter2",
        "s3:/hunter2", "gs://key:hunter2@logs", "ftp://hunter2", "s3://logs?hunter2",
    ])
    func invalidURLsAreRefusedAndNotRepeated(text: String) throws {
        let location = FileLocation.directoryOrS3(text)
        #expect(!"\(try #require(location.problem)) \(location)".contains("hunter2"))
    }

    @Test func aLocationIsADirectoryOrAPrefix() {
        #expect("\(FileLocation.directoryOrS3("S3A://logs/a b/"))" == "s3://logs/a b")
        #expect("\(FileLocation.directoryOrS3("s3://logs/"))" == "s3://logs")
        let directory = FileLocation.directoryOrS3("/data/s3:x")
        #expect(directory.problem == nil && "\(directory)" == "/data/s3:x")
    }

    @Test(arguments: [
        (403, "<Error><Code>RequestTimeTooSkewed</Code></Error>", "clock"),
        (400, #"{"__type":"InvalidSignatureException","message":"Signature expired: 1"}"#, "clock"),
        (
            400,
            "<Error><Code>AuthorizationHeaderMalformed</Code><Region>eu-west-1</Region></Error>",
            "in the region eu-west-1, not us-east-1"
        ),
        (400, #"{"message": "Credential should be scoped to a valid region."}"#, "set the region"),
        (400, #"{"__type":"com.amazon#ExpiredTokenException"}"#, "'aws-session-token'"),
        (
            403, "<Error><Code>AccessDenied</Code><Message>a &amp; b</Message></Error>",
            "a & b; allow"
        ),
        (404, "<Error><Code>NoSuchBucket</Code></Error>", "bucket does not exist"),
        (307, "", "redirect"),
        (400, #"{"__type":"Odd","Message":"caf\u00e9 \"x\"\u001b\nrest"}"#, #"Odd: café "x""#),
        (405, "<html><p>no", "HTTP status 405"),
    ])
    func errorsNameTheirFix(status: Int, body: String, expected: String) {
        let failure = AWSFailure(AWSResponse(status: status, body: Array(body.utf8)))
        let error = failure.error("test", AWSSettings())
        #expect(error.description.contains(expected) && error.needsAction)
        #expect(!error.description.utf8.contains { $0 < 0x20 })
    }
}
