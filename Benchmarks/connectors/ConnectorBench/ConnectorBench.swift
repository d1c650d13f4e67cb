import Millrace
import MillracePostgres

/// A row of the generated CSV files.
struct Sale: Codable {
    var id: Int64
    var customer: String
    var cents: Int64
    var note: String?
}

/// The jobs of Benchmarks/connectors, selected with `--param case=`.
@main struct ConnectorBench: StreamJob {
    func build(_ job: Job) throws {
        let parameters = job.parameters
        let name = try parameters.choice("case", of: ["parquet", "postgres", "socket"])
        if try parameters.bool("unlimited-backlog", default: false) {
            job.connectorBacklogBytes = .max
        }
        if name == "socket" {
            job.socketText(host: "127.0.0.1", port: try parameters.int("port", in: 1...65535))
                .map { _ in 0 }
                .countByValue()
                .to(.topic("lines", as: .json))
            return
        }
        let sales = job.files(.directory(try parameters.string("input")), as: .csv(Sale.self))
        if name == "parquet" {
            sales.to(.files(.directory(try parameters.string("output")), as: .parquet))
        } else {
            sales.to(.postgres(try parameters.string("database"), table: "sales", name: "sales"))
        }
    }
}
