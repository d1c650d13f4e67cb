/// The types that schemas import without a reference.
enum WellKnownTypes {
    private static let google = "google.protobuf."

    static let wrappers: [String: ProtoFile.FieldType] = [
        google + "DoubleValue": .double, google + "FloatValue": .float,
        google + "Int64Value": .int64,
        google + "UInt64Value": .uint64, google + "Int32Value": .int32,
        google + "UInt32Value": .uint32,
        google + "BoolValue": .bool, google + "StringValue": .string, google + "BytesValue": .bytes,
    ]

    /// Messages that stand for one value. A decimal of precision 0 has a scale for each value.
    static let values: [String: WireSchema.Scalar] = [
        google + "Timestamp": .init(kind: .long, logical: .timestamp, scale: 6),
        "google.type.Date": .init(kind: .int, logical: .date),
        "google.type.TimeOfDay": .init(kind: .long, logical: .time, scale: 6),
        "confluent.type.Decimal": .init(kind: .bytes, logical: .decimal),
    ]

    /// Messages that stand for JSON.
    static let json = ["Struct", "Value", "ListValue"].map { google + $0 }
    static let null = ProtoFile.Enumeration(name: google + "NullValue", values: [("NULL_VALUE", 0)])

    /// The fields in the order of their numbers. A star marks a repeated one.
    private static let fields = [
        "google.protobuf.Timestamp": "seconds:int64 nanos:int32",
        "google.protobuf.Duration": "seconds:int64 nanos:int32",
        "google.protobuf.Empty": "",
        "google.protobuf.Any": "type_url:string value:bytes",
        "google.protobuf.FieldMask": "paths:string*",
        "google.protobuf.Struct": "fields:FieldsEntry*",
        "google.protobuf.Struct.FieldsEntry": "key:string value:Value",
        "google.protobuf.ListValue": "values:Value*",
        "google.protobuf.Value": """
        null_value:NullValue number_value:double string_value:string bool_value:bool \
        struct_value:Struct list_value:ListValue
        """,
        "google.type.Date": "year:int32 month:int32 day:int32",
        "google.type.TimeOfDay": "hours:int32 minutes:int32 seconds:int32 nanos:int32",
        "google.type.Money": "currency_code:string units:int64 nanos:int32",
        "google.type.LatLng": "latitude:double longitude:double",
        "google.type.Decimal": "value:string",
        "confluent.type.Decimal": "value:bytes precision:uint32 scale:int32",
    ]

    static let messages = fields.merging(wrappers.mapValues { "value:\($0)" }) { $1 }.map(message)

    private static func message(_ name: String, _ text: String) -> (String, ProtoFile.Message) {
        let types = (1...18).compactMap(ProtoFile.FieldType.init)
        let fields = text.split(separator: " ").enumerated().map { index, entry in
            let words = entry.split { $0 == ":" || $0 == "*" }.map(String.init)
            return ProtoFile.Field(
                name: words[0], number: index + 1,
                type: types.first { "\($0)" == words[1] } ?? .message,
                typeName: words[1], isRepeated: entry.last == "*",
                oneof: name == google + "Value" ? 0 : nil)
        }
        return (name, .init(name: name, fields: fields, isMapEntry: name.hasSuffix("Entry")))
    }
}
