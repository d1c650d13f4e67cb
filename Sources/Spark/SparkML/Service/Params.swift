internal import SparkPlans
internal import SparkWire

/// The parameters of one stage. Each getter checks its value.
struct Params: Sendable {
    let kind: StageClass
    let uid: String
    /// The values that the program has set. The client sends only those.
    var given: [String: Value]

    init(_ kind: StageClass, uid: String, given: [String: Value] = [:]) {
        self.kind = kind
        self.uid = uid
        self.given = given
    }

    init(_ named: ProtoMessage<Proto.MlOperator>, _ message: ProtoMessage<Proto.MlParams>) throws {
        self.init(
            try StageClass.named(named.string(.name) ?? ""), uid: named.string(.uid) ?? "",
            given: try Self.values(in: message))
    }

    private static func values(in message: ProtoMessage<Proto.MlParams>) throws -> [String: Value] {
        let entries = try message.messages(.params, as: ProtoMapEntry.self).map {
            ($0.string(.key) ?? "", try Value(try $0.child(.value)))
        }
        return Dictionary(entries.filter { $0.1 != .null }) { $1 }
    }

    /// A model's parameters in a request. A tree of an ensemble has none in the client.
    func replaced(by message: ProtoMessage<Proto.MlParams>) throws -> Params {
        let values = try Self.values(in: message)
        return values.isEmpty ? self : Params(kind, uid: uid, given: values)
    }

    var message: [UInt8] {
        MessageWriter<Proto.MlParams> { params in
            for (name, value) in given {
                params.add(.params, key: name, value: value.literal)
            }
        }.bytes
    }

    subscript(name: String) -> Value? {
        given[name] ?? (name == "outputCol" ? .text("\(uid)__output") : kind.defaults[name])
    }

    func error(_ problem: String) -> SparkError {
        SparkError(.illegalArgument, "\(kind.name): \(problem)")
    }

    /// - Parameter rule: Describes the values that `convert` accepts.
    func value<Result>(_ name: String, _ rule: String, _ convert: (Value) -> Result?) throws
        -> Result
    {
        guard let value = self[name] else { throw error("set the parameter \(name)") }
        guard let result = convert(value) else {
            throw error("the parameter \(name) must be \(rule), but is \(value.json.prefix(200))")
        }
        return result
    }

    func bool(_ name: String) throws -> Bool { try value(name, "True or False", \.bool) }
    func text(_ name: String) throws -> String { try value(name, "a string", \.text) }

    func texts(_ name: String) throws -> [String] {
        try value(name, "a list of strings") { $0.elements(\.text) }
    }

    /// A column that is not used if the parameter is unset or empty.
    func optionalColumn(_ name: String) throws -> String? {
        self[name] == nil || self[name] == .text("") ? nil : try text(name)
    }

    func integer(_ name: String, from low: Int, to high: Int = Int(Int32.max)) throws -> Int {
        try value(name, "an integer from \(low) to \(high)") {
            $0.integer.flatMap { (low...high).contains($0) ? $0 : nil }
        }
    }

    /// - Parameter isAbove: Whether `low` itself is excluded.
    func real(
        _ name: String, from low: Double = -.infinity, to high: Double = .infinity,
        isAbove: Bool = false
    ) throws -> Double {
        let lower = low.isFinite ? " \(isAbove ? "above" : "from") \(low)" : ""
        return try value(name, "a number\(lower)\(high.isFinite ? " up to \(high)" : "")") {
            $0.real.flatMap { (low...high).contains($0) && !(isAbove && $0 == low) ? $0 : nil }
        }
    }

    /// One of the words, whose case does not matter.
    func choice(_ name: String, _ words: String...) throws -> String {
        try choice(name, among: words, \.self)
    }

    func choice<Choice: RawRepresentable<String>>(_ name: String, of all: [Choice]) throws -> Choice
    {
        try choice(name, among: all, \.rawValue)
    }

    private func choice<Choice>(_ name: String, among all: [Choice], _ word: (Choice) -> String)
        throws -> Choice
    {
        try value(name, "one of \(all.map(word).joined(separator: ", "))") { value in
            all.first { word($0).lowercased() == value.text?.lowercased() }
        }
    }

    /// Without one, every fit takes the same.
    var seed: UInt64 { UInt64(truncatingIfNeeded: self["seed"]?.integer ?? 0) }

    /// The columns of a stage that takes either `inputCol` or `inputCols`.
    func columnPairs() throws -> [(input: String, output: String)] {
        guard given["inputCols"] != nil else {
            guard given["outputCols"] == nil else { throw error("outputCols requires inputCols") }
            return [(try text("inputCol"), try text("outputCol"))]
        }
        guard given["inputCol"] == nil, given["outputCol"] == nil else {
            throw error("set either inputCol and outputCol, or inputCols and outputCols")
        }
        let inputs = try texts("inputCols")
        let outputs = try texts("outputCols")
        guard inputs.count == outputs.count, Set(outputs).count == outputs.count, !inputs.isEmpty
        else { throw error("outputCols must have a different name for each of inputCols") }
        return Array(zip(inputs, outputs))
    }

    /// The parameters as a model's `repr` lists them.
    func describing(_ names: String...) -> [String] {
        let lists = [("inputCols", "numInputCols"), ("outputCols", "numOutputCols")]
        return names.compactMap { name in
            self[name].map { "\(name)=\($0.text ?? $0.real?.javaText ?? $0.json)" }
        } + lists.compactMap { name, label in given[name]?.list.map { "\(label)=\($0.count)" } }
    }
}
