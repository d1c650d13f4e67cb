internal import MillraceStreams
package import SQLEngine
internal import SQLValues
internal import SparkPlans
package import SparkWire

// The forms in which the client gets the metrics of `observe`.
extension ObservedMetrics {
    private final class Receiver: Sendable {
        let receive: @Sendable ([UInt8]) throws -> Void

        init(_ receive: @escaping @Sendable ([UInt8]) throws -> Void) { self.receive = receive }
    }

    // A task-local value of a function type crashes in optimized builds.
    @TaskLocal private static var receiver: Receiver?

    package static var receive: (@Sendable ([UInt8]) throws -> Void)? { receiver?.receive }

    /// Passes an encoded `ExecutePlanResponse.ObservedMetrics` to `receive` for each observation of
    /// the batch queries that `body` runs.
    package static func reporting(
        to receive: @escaping @Sendable ([UInt8]) throws -> Void,
        during body: () throws(SparkError) -> Void
    ) throws(SparkError) {
        try $receiver.withValue(Receiver(receive)) { Result(catching: body) }.get()
    }

    static func take(from query: QueryLanes) throws(SparkError) -> [ObservedMetrics] {
        do {
            return try query.operators.takeObservedMetrics(
                adding: query.reports.flatMap(\.observations))
        } catch {
            throw SparkError(.runtime, error.description)
        }
    }

    func message(_ text: SparkText) -> [UInt8] {
        var message = MessageWriter<Proto.ExecutePlanResponse.ObservedMetrics>()
        message.add(.name, string: observation.name)
        for (field, value) in zip(observation.fields, values) {
            message.add(.values, as: Proto.Expression.Literal.self) {
                $0.add(literal: value, field.type, text)
            }
            message.add(.keys, string: field.name)
        }
        message.add(.planID, int: observation.planID)
        return message.bytes
    }

    /// The object in the progress of a streaming query.
    func json(_ text: SparkText) -> String {
        func json(_ value: SQLValue, _ type: SQLType) -> String {
            switch value {
            case .null: return "null"
            case .list(let items): return JSONText.array(items.map { json($0, type.children[0]) })
            case .real(let number) where !number.isFinite: break
            case _ where type.isNumeric || type == .boolean: return text.show(value, type)
            default: break
            }
            return JSONText.string(text.show(value, type))
        }
        return JSONText.object(zip(observation.fields, values).map { ($0.name, json($1, $0.type)) })
    }
}

extension MessageWriter<Proto.Expression.Literal> {
    /// Writes the fields of an `Expression.Literal` in the forms that the Python client reads.
    fileprivate mutating func add(literal value: SQLValue, _ type: SQLType, _ text: SparkText) {
        switch (value, type) {
        case (.null, _): add(.null, bytes: SparkField("", type).dataType)
        case (.bytes(let bytes), _): add(type == .bytes ? .binary : .string, bytes: bytes)
        case (_, .decimal):
            add(.decimal, as: Proto.Expression.Literal.Decimal.self) {
                $0.add(.value, string: text.show(value, type))
            }
        case (.real(let number), _): add(.double, double: number)
        case (.integer(let micros), .time):
            add(.time, as: Proto.Expression.Literal.Time.self) { $0.add(.nano, int: micros * 1000) }
        case (.integer(let number), .timestampLTZ): add(.timestamp, int: number)
        case (.integer(let number), .timestamp): add(.timestampNTZ, int: number)
        case (.integer(let number), _):
            let fields: [SQLType: Proto.Expression.Literal] = [
                .boolean: .boolean, .tinyint: .byte, .smallint: .short, .int: .integer,
                .date: .date,
            ]
            add(type.isDayTimeInterval ? .dayTimeInterval : fields[type] ?? .long, int: number)
        case (.list(let items), _):
            let element = type.children[0].widened
            add(.array, as: Proto.Expression.Literal.Array.self) { array in
                array.add(.elementType, bytes: SparkField("", element).dataType)
                for item in items {
                    array.add(.elements, as: Proto.Expression.Literal.self) {
                        $0.add(literal: item, element, text)
                    }
                }
            }
        case (.decimal, _): break
        }
    }
}

extension SQLType {
    /// The type with DOUBLE for FLOAT, which Python does not distinguish.
    fileprivate var widened: SQLType {
        if case .array(let element) = self { return .array(element.widened) }
        return self == .float ? .double : self
    }
}
