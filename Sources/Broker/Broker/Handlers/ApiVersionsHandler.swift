internal import Metadata
internal import MillraceBase
internal import MillraceProtocol
internal import Settings

extension ApiVersionsRequest {
    /// KIP-511: name and version of the client's software, letters and digits, inside also `-` and
    /// `.`.
    fileprivate var namesSoftware: Bool {
        Self.isValid(clientSoftwareName) && Self.isValid(clientSoftwareVersion)
    }

    private static func isValid(_ text: String) -> Bool {
        func isAlphanumeric(_ byte: UInt8) -> Bool {
            switch byte {
            case UInt8(ascii: "a")...UInt8(ascii: "z"), UInt8(ascii: "A")...UInt8(ascii: "Z"),
                UInt8(ascii: "0")...UInt8(ascii: "9"):
                true
            default: false
            }
        }
        let bytes = text.utf8
        guard let first = bytes.first, let last = bytes.last else { return false }
        return isAlphanumeric(first) && isAlphanumeric(last)
            && bytes.allSatisfy {
                isAlphanumeric($0) || $0 == UInt8(ascii: "-") || $0 == UInt8(ascii: ".")
            }
    }
}

extension ApiVersionsResponse {
    init(
        offering served: [(MillraceProtocol.ApiKey, ClosedRange<Int16>)], _ settings: NodeSettings
    ) {
        self.init()
        apiKeys = served.map { api, all in
            let versions = settings.offered(all, of: api)
            var key = ApiKey()
            key.apiKey = api.rawValue
            key.minVersion = versions.lowerBound
            key.maxVersion = versions.upperBound
            return key
        }.sorted { $0.apiKey < $1.apiKey }
    }

    static func refused(_ code: ErrorCode) -> ApiVersionsResponse {
        ApiVersionsResponse.with { $0.errorCode = code.rawValue }
    }

    /// KIP-511: a version that is not served is answered in version 0, with the one API that
    /// matters.
    static func unsupportedVersion() -> ApiVersionsResponse {
        var response = refused(.unsupportedVersion)
        var key = ApiVersionsResponse.ApiKey()
        key.apiKey = MillraceProtocol.ApiKey.apiVersions.rawValue
        key.minVersion = Handler.apiVersions.advertised.lowerBound
        key.maxVersion = Handler.apiVersions.advertised.upperBound
        response.apiKeys = [key]
        return response
    }
}

/// Answers ApiVersions: what is in `HandlerTable`, and the cluster's features.
enum ApiVersionsHandler {
    static func answer(
        _ request: ApiVersionsRequest, _ context: RequestContext, _ shard: Shard
    ) -> ApiVersionsResponse {
        let version = context.version
        guard version < 3 || request.namesSoftware else { return .refused(.invalidRequest) }
        let served =
            HandlerTable.all.map { ($0.api, $0.advertised) }
            + SessionGate.apis.map { ($0, $0.requestSchema.versions) }
        let response = ApiVersionsResponse(offering: served, shard.identity.settings)
        guard let view = shard.view else { return response }
        return addingFeatures(view.features, of: view.image, to: response, version: version)
    }

    /// Adds this node's supported features and the cluster's finalized ones, on any listener.
    static func addingFeatures(
        _ finalized: [(name: String, level: Int16)], of image: ClusterImage,
        to response: ApiVersionsResponse, version: Int16
    ) -> ApiVersionsResponse {
        guard version >= 3 else { return response }
        var response = response
        response.supportedFeatures = SupportedFeatures.all
            // Up to version 3 a lowest level of 0 could not be told (KIP-1043's compatibility).
            .filter { version > 3 || $0.range.lowerBound > 0 }
            .map { feature in
                var key = ApiVersionsResponse.SupportedFeature()
                key.name = feature.name
                key.minVersion = feature.range.lowerBound
                key.maxVersion = feature.range.upperBound
                return key
            }
        response.finalizedFeaturesEpoch = image.end.rawValue - 1
        response.finalizedFeatures = finalized.map { feature in
            var key = ApiVersionsResponse.FinalizedFeature()
            key.name = feature.name
            key.maxVersionLevel = feature.level
            key.minVersionLevel = feature.level
            return key
        }
        return response
    }
}

/// The features of a cluster and the levels that this node supports (KIP-584).
package enum SupportedFeatures {
    package static let all: [(name: String, range: ClosedRange<Int16>)] =
        Bootstrap.supportedFeatures.filter { !Bootstrap.unimplementedFeatures.contains($0.name) }
        .map { ($0.name, $0.levels) }
}
