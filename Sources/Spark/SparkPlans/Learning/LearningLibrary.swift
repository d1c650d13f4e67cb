package import SparkWire

/// A fitted model of pyspark.ml, which never changes.
package protocol PlanModel: AnyObject, Sendable {
    /// The input of `LearningLibrary.model(decoding:)`.
    var encoded: [UInt8] { get }
}

/// What planning needs from pyspark.ml. `SparkML` implements it, so that an edit there does not
/// rebuild this module or the runtime.
package protocol LearningLibrary: Sendable {
    func model(id: String) throws(SparkError) -> any PlanModel
    func model(decoding bytes: ArraySlice<UInt8>) throws(SparkError) -> any PlanModel
    /// - Parameter model: nil for a transformer that is not fitted.
    func transform(
        _ input: PlanTable, by request: ProtoMessage<Proto.MlRelation.Transform>,
        model: (any PlanModel)?
    ) throws -> PlanTable
    /// A scan of stored rows, for an attribute such as `summary.roc`.
    func rows(of attribute: ProtoMessage<Proto.Fetch>) throws -> DataFrame
    /// Parses the lines of LIBSVM files.
    func libsvm(_ lines: PlanTable, options: [String: String]) throws -> PlanTable
}

// The relations of pyspark.ml.
extension Analysis {
    private func library() throws -> any LearningLibrary {
        guard let library = environment.learning else {
            throw SparkError.unsupported("pyspark.ml in this session", instead: "use spark submit")
        }
        return library
    }

    func learning(_ body: ProtoMessage<Proto.MlRelation>) throws -> Frame {
        let library = try library()
        let tape = environment as? PlanTape
        if let fetch = try body.message(.fetch, as: Proto.Fetch.self) {
            readsSession = true
            return Frame(try tape?.rows(of: fetch, in: library) ?? library.rows(of: fetch))
        }
        let request = try body.child(.transform, as: Proto.MlRelation.Transform.self)
        let input = try PlanTable(try frame(try request.child(.input)), in: self)
        let model = try request.message(.objRef, as: Proto.ObjectRef.self).map { reference in
            let id = reference.string(.id) ?? ""
            let model = try models[id] ?? tape?.model(id: id, in: library) ?? library.model(id: id)
            models[id] = model
            return model
        }
        return try library.transform(input, by: request, model: model).frame
    }

    /// Reads the files as text, which gets the options that select them.
    func libsvm(_ source: ProtoMessage<Proto.Read.DataSource>, isStream: Bool) throws -> Frame {
        let options = try source.options(.options)
        let text = MessageWriter<Proto.Read.DataSource> { text in
            text.add(.paths, strings: source.strings(.paths))
            for (key, value) in options where key != "numfeatures" && key != "vectortype" {
                text.add(.options, key: key, value: value.utf8)
            }
        }
        let lines = try files(try ProtoMessage(text.bytes[...]), format: "text", isStream: isStream)
        return try library().libsvm(try PlanTable(lines ?? .singleRow, in: self), options: options)
            .frame
    }
}
