@_exported public import MillraceSchemas

/// A message of Spark Connect.
package typealias ProtoMessage = ProtoFields<SparkError>

extension SparkError: ProtoFailure {
    /// A DataFrame takes two levels for each transformation.
    package static var depthMax: Int { 2048 }

    package static var tooDeep: SparkError {
        SparkError(
            .illegalArgument,
            "the request nests more than the limit of \(depthMax) levels; combine "
                + "repeated withColumn calls into one select or withColumns")
    }

    package static var malformed: SparkError {
        SparkError(.illegalArgument, "the request is not a valid protobuf message")
    }
}
