internal import MillraceBase
public import MillraceStreams

/// A series of model versions that a stream can predict with.
public protocol ModelSource<Model> {
    /// The type of the model.
    associatedtype Model: PredictiveModel

    /// The versions. The watermark of this stream stays below every version that is still to come.
    var versions: DataStream<ModelVersion<Model>> { get }
    /// The model that predicts, as version 0, before the first version; nil if there is none.
    var fallbackModel: Model? { get }
    /// Every version is a multiple of this duration.
    var versionInterval: Duration { get }
}

extension ModelStream: ModelSource {
    /// The initial model.
    public var fallbackModel: Model? { initialModel }
    /// The length of a batch.
    public var versionInterval: Duration { .milliseconds(length) }
}

/// Model versions that are read from a topic.
public struct ModelTopic<Model: PredictiveModel>: ModelSource {
    /// The topic's versions.
    public let versions: DataStream<ModelVersion<Model>>
    /// The `initial` argument of `Job.modelTopic`.
    public let fallbackModel: Model?
    /// One millisecond, because the reader does not know the batches of the training job.
    public var versionInterval: Duration { .milliseconds(1) }
}

extension Job {
    /// Reads the models that another job writes with `model.versions.to(.topic(name, as: .json))`.
    ///
    /// On the job's first start, the topic is read to its end before any stream.
    ///
    /// The highest version wins, and a repeated one is ignored. A record that cannot be decoded, or
    /// whose model is not finite, is a bad record. With `asOf: .eventTime`, an element waits until
    /// the topic has a version at or after its time, so give the topic one partition. A version is
    /// one record: about 50,000 weights exceed the default `max.message.bytes`.
    /// - Parameters:
    ///   - name: The topic.
    ///   - type: The type of the model.
    ///   - initial: The model to use before the first version. Without it, an element that has no
    ///     version is a bad record.
    /// - Returns: The argument for `predict(with:features:)`.
    public func modelTopic<Model: PredictiveModel>(
        _ name: String, of type: Model.Type, initial: Model? = nil
    ) -> ModelTopic<Model> {
        modelTopic(name, as: .json(ModelVersion<Model>.self), initial: initial) { $0 }
    }

    /// Reads models from records of any format. An error of `version` is a bad record.
    public func modelTopic<Record, Model: PredictiveModel>(
        _ name: String, as format: Format<Record>, initial: Model? = nil,
        version: @escaping @Sendable (Record) throws -> ModelVersion<Model>
    ) -> ModelTopic<Model> {
        if initial?.isFinite == false {
            refuse("modelTopic: the initial model contains NaN or infinity; use finite values")
        }
        tableTopics.insert(name)
        let versions = topic(name, as: format).map { record in
            let version = try version(record)
            guard version.model.isFinite else {
                throw PredictionError("model version \(version.version) contains NaN or infinity")
            }
            guard Timestamp(version.version).isSupported else {
                throw PredictionError(
                    "model version \(version.version) is not a time in Unix milliseconds")
            }
            return version
        }
        return ModelTopic(
            versions: versions.eventTime { Timestamp($0.version) }, fallbackModel: initial)
    }
}

/// An element or a model that cannot be used for prediction.
struct PredictionError: Error, CustomStringConvertible {
    let description: String

    init(_ description: String) { self.description = description }
}
