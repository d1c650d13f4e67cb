internal import MillraceConnectors

/// One page of a ListObjectsV2 response.
struct S3Listing {
    /// The paths are whole keys, and the versions are ETags.
    private(set) var objects: [FileEntry] = []
    /// Nil on the last page.
    private(set) var continuationToken: String?

    /// - Returns: nil unless the body is a complete listing.
    init?(_ body: [UInt8]) {
        var (page, object) = ([String: String](), [String: String]())
        var (objects, isValid) = ([FileEntry](), true)
        let isComplete = XMLScanner.scan(body) { path, text in
            if path[0] != "ListBucketResult" { isValid = false }
            if path.count == 3, path[1] == "Contents" { object[path[2]] = text }
            guard path.count == 2 else { return }
            page[path[1]] = text
            guard path[1] == "Contents" else { return }
            if let key = object["Key"], let size = object["Size"].flatMap({ Int64($0) }), size >= 0
            {
                objects.append(FileEntry(path: key, size: size, version: object["ETag"] ?? ""))
            } else {
                isValid = false
            }
            object = [:]
        }
        guard isComplete, isValid else { return nil }
        // Some compatible servers ignore the request for encoded keys.
        for index in objects.indices where page["EncodingType"] == "url" {
            guard let key = AWSText.formDecoded(objects[index].path) else { return nil }
            objects[index].path = key
        }
        self.objects = objects
        guard page["IsTruncated"] == "true" else { return }
        guard let token = page["NextContinuationToken"], !token.isEmpty else { return nil }
        continuationToken = token
    }
}
