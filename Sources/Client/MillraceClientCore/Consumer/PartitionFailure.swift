/// Why a consumer cannot fetch a partition.
package struct PartitionFailure: Equatable, Sendable {
    package var error: ClientError
    /// How long its requests have been failing.
    package var duration: Duration
    /// Whether the consumer has stopped retrying.
    package var isFinal: Bool
}
