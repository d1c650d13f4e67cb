package import MillraceProtocol

/// A response, or a part of one, that has an error code and an error message.
package protocol Refusable: VersionedStruct {
    var errorCode: Int16 { get set }
    var errorMessage: String? { get set }
}

extension Refusable {
    /// A value with an error and the fields that `fill` sets.
    package static func refused(
        _ code: ErrorCode, _ text: String?, _ fill: (inout Self) -> Void = { _ in }
    ) -> Self {
        var value = with(fill)
        value.errorCode = code.rawValue
        value.errorMessage = text
        return value
    }

    static func refused(_ refusal: Refusal, _ fill: (inout Self) -> Void = { _ in }) -> Self {
        refused(refusal.code, refusal.text, fill)
    }
}

extension AlterPartitionReassignmentsResponse.Response.Partition: Refusable {}
extension AlterUserScramCredentialsResponse.Result: Refusable {}
extension CreateAclsResponse.Result: Refusable {}
extension CreatePartitionsResponse.Result: Refusable {}
extension CreateTopicsResponse.Topic: Refusable {}
extension DeleteAclsResponse.FilterResult: Refusable {}
extension DeleteTopicsResponse.Response: Refusable {}
extension DescribeAclsResponse: Refusable {}
extension DescribeClientQuotasResponse: Refusable {}
extension DescribeClusterResponse: Refusable {}
extension DescribeUserScramCredentialsResponse.Result: Refusable {}
extension ElectLeadersResponse.ReplicaElectionResult.PartitionResult: Refusable {}
extension ListPartitionReassignmentsResponse: Refusable {}
