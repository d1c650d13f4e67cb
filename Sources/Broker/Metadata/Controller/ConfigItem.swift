package import BrokerProtocol
package import MillraceProtocol

/// A resource in a request or response of either config API.
package protocol ConfigItem: VersionedStruct {
    var resourceType: Int8 { get set }
    var resourceName: String { get set }
}

/// A result of either config API.
package protocol ConfigResult: ConfigItem, Refusable {}

extension AlterConfigsRequest.Resource: ConfigItem {}
extension IncrementalAlterConfigsRequest.Resource: ConfigItem {}
extension AlterConfigsResponse.Response: ConfigResult {}
extension IncrementalAlterConfigsResponse.Response: ConfigResult {}

extension ConfigResult {
    /// The result for an item of a request, with the default error message.
    package init(for item: some ConfigItem, _ code: ErrorCode) {
        self.init()
        resourceType = item.resourceType
        resourceName = item.resourceName
        errorCode = code.rawValue
    }

    package init(for item: some ConfigItem, _ code: ErrorCode, _ text: String?) {
        self.init(for: item, code)
        errorMessage = text
    }
}
