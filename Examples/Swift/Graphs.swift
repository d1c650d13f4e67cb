import Millrace
import MillraceGraph

/// Graph algorithms.
/// The body of each static function can be the body of a job's `build` method.
enum GraphExamples {
    struct Link: Codable {
        var page: Int64
        var target: Int64
        var isDeleted: Bool
        var time: Timestamp
    }
    struct Page: Codable {
        var id: Int64
        var language: String
        var time: Timestamp
    }

    static func backlinks(_ job: Job) {
        let links = job.topic("links", as: .json(Link.self)).eventTime(
            \.time, outOfOrderness: .seconds(5))
        let graph = links.map { Edge(from: $0.page, to: $0.target, isRemoved: $0.isDeleted) }
            .graph(every: .minutes(1), keeping: .hours(24))
        let backlinks = graph.aggregateMessages(send: { _, _ in 1 }, combine: +)
        backlinks.to(.topic("backlinks", as: .json))
        backlinks.snapshots.to(.topic("snapshots", as: .json))
    }

    struct LinkAnalysis: StreamJob {
        func build(_ job: Job) {
            let graph = job.topic("links", as: .json(Link.self))
                .map { Edge(from: $0.page, to: $0.target) }
                .graph(every: .minutes(1))
            graph.pageRank(tolerance: 1e-6).to(.topic("ranks", as: .json))

            let components = graph.connectedComponents()
            components.to(.topic("components", as: .json))
            components.snapshots.filter { !$0.converged }.to(.topic("incomplete", as: .json))
        }
    }

    static func pregel(_ job: Job) {
        let graph = job.topic("edges", as: .json(Edge.self)).graph(every: .minutes(1))
        let roots = graph.pregel(
            maxSteps: 50,
            initial: { vertex in vertex.id },
            send: { _, root, _ in root },
            combine: { min($0, $1) },
            update: { _, root, offered in offered < root ?? .max ? offered : nil })
        roots.to(.topic("roots", as: .json))
    }

    static func vertexProperties(_ job: Job) {
        let pages = job.topic("pages", as: .json(Page.self)).eventTime(\.time)
            .map { Vertex(id: $0.id, property: $0.language) }
        let links = job.topic("links", as: .json(Link.self)).eventTime(\.time)
            .map { Edge(from: $0.page, to: $0.target) }
        links.graph(vertices: pages, every: .minutes(1))
            .aggregateMessages(send: { page, _ in page.property == "en" ? 1 : nil }, combine: +)
            .to(.topic("english-backlinks", as: .json))
    }
}
