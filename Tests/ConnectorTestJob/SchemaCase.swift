import Millrace
import MillraceSchemaFormats

/// Copies Avro records to a Protobuf topic.
enum SchemaCase {
    struct Event: Codable {
        var id: Int
        var name: String
    }

    static func build(_ job: Job) {
        job.badRecords = .deadLetter
        job.topic("events", as: .avro(Event.self)).to(.topic(job.name, as: .protobuf()))
    }
}
