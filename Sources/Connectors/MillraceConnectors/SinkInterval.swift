/// How long sinks collect rows by default, in Swift, SQL and PySpark. Each commit adds files.
@usableFromInline
package enum SinkInterval {
    @usableFromInline package static let files = Duration.seconds(60)
    @usableFromInline package static let iceberg = Duration.seconds(60)
    package static let delta = Duration.seconds(10)
}
