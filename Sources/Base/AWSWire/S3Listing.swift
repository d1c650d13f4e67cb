internal import MillraceBase
internal import MillraceFormats

/// One page of a ListObjectsV2 response.
package struct S3Listing {
    /// An object, with its modification time in milliseconds since 1970.
    package typealias Entry = (key: String, size: Int64, etag: String, modified: Int64?)

    package private(set) var objects: [Entry] = []
    /// Nil on the last page.
    package private(set) var continuationToken: String?

    /// - Returns: nil unless the body is a complete listing.
    package init?(_ body: [UInt8]) {
        var page = [String: String]()
        var object = [String: String]()
        var objects = [Entry]()
        var isValid = true
        let isComplete = XMLScanner.scan(body) { path, text in
            if path[0] != "ListBucketResult" { isValid = false }
            if path.count == 3, path[1] == "Contents" { object[path[2]] = text }
            guard path.count == 2 else { return }
            page[path[1]] = text
            guard path[1] == "Contents" else { return }
            if let key = object["Key"], let size = object["Size"].flatMap({ Int64($0) }), size >= 0
            {
                let modified = object["LastModified"].flatMap(Self.milliseconds)
                objects.append((key, size, object["ETag"] ?? "", modified))
            } else {
                isValid = false
            }
            object = [:]
        }
        guard isComplete, isValid else { return nil }
        // Some compatible servers ignore the request for encoded keys.
        for index in objects.indices where page["EncodingType"] == "url" {
            guard let key = AWSText.formDecoded(objects[index].key) else { return nil }
            objects[index].key = key
        }
        self.objects = objects
        guard page["IsTruncated"] == "true" else { return }
        guard let token = page["NextContinuationToken"], !token.isEmpty else { return nil }
        continuationToken = token
    }

    /// Parses a time such as `2026-03-02T07:00:00.000Z`, to the second.
    private static func milliseconds(_ text: String) -> Int64? {
        Timestamp(rfc3339: text).map { floorDivide($0.rawValue, 1000) * 1000 }
    }
}
