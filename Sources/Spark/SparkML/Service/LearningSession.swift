package import SQLValues
package import SparkConnectors
package import SparkKernels
package import SparkPlans
package import SparkRuntime
package import SparkWire

/// What the commands of pyspark.ml need from a session.
package protocol LearningSession: AnyObject, Sendable {
    var trainingLimits: TrainingLimits { get }
    var queryEnvironment: QueryEnvironment { get }
    var resources: ResourceSettings { get }
    var fileSession: FileSession { get }

    func table(of relation: ProtoMessage<Proto.Relation>) throws(SparkError) -> PlanTable
    func table(of frame: DataFrame) throws(SparkError) -> PlanTable
    /// Runs a batch, with its rows in a repeatable order.
    func rows(of frame: DataFrame) throws(SparkError) -> StoredRows
    /// A scan of rows that last as long as the request's plan.
    func frame(storing rows: StoredRows, schema: [SparkField]) -> DataFrame
    /// An object that keeps the stored rows that the DataFrame reads.
    func keepInputs(of frame: DataFrame) -> any Sendable
    /// Makes persisted DataFrames read the files below a path again.
    func didWrite(below path: String)
}
