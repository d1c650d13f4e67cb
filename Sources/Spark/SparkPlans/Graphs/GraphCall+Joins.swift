internal import SQLLanguage
internal import SparkWire

// The methods that join vertices and edges: motifs, messages and paths.
extension GraphCall {
    /// Each edge of a path takes two joins, and a longer chain of them takes long to plan.
    private static let pathLengthMax = 100

    /// The rows that match the first terms of a motif.
    private struct Matches {
        let graph: GraphCall
        private var rows: Frame?
        /// The struct of each name. That of a vertex is followed by its id.
        private var columns: [String: Int] = [:]

        init(in graph: GraphCall) { self.graph = graph }

        /// - Returns: the position of the new columns.
        @discardableResult private mutating func join(
            _ kind: JoinSpec.Kind = .inner, _ other: Frame, on keys: [(left: Int, right: Int)]
        ) throws -> Int {
            let width = rows?.columns.count ?? 0
            rows = try rows.map { try graph.analysis.join(kind, $0, other, on: keys) } ?? other
            return width
        }

        /// - Parameters:
        ///   - table: A struct and an id.
        ///   - ends: The columns that must have its id.
        mutating func add(vertex name: String, of table: Frame, at ends: [Int] = []) throws {
            guard columns[name] == nil else { return }
            let position = try join(.inner, table, on: ends.map { ($0, 1) })
            columns[name] = position
        }

        /// The equalities of an edge with those of its ends that are matched.
        private func keys(_ ends: [String?]) -> [(left: Int, right: Int)] {
            zip(ends, 1...).compactMap { name, end in
                name.flatMap { columns[$0] }.map { ($0 + 1, end) }
            }
        }

        /// - Parameter table: A struct, a source and a target.
        mutating func add(edge name: String?, of table: Frame, ends: [String?], in vertices: Frame)
            throws
        {
            let position = try join(.inner, table, on: keys(ends))
            if let name { columns[name] = position }
            for case let end? in ends {
                let own = ends.indices.filter { ends[$0] == end }.map { position + 1 + $0 }
                try add(vertex: end, of: vertices, at: own)
            }
        }

        /// GraphFrames subtracts the rows with such an edge, which also removes duplicates.
        mutating func remove(edgeOf table: Frame, ends: [String?]) throws {
            try join(.anti, table, on: keys(ends))
            let named = columns.values.sorted()
            rows = try rows.map {
                $0.keepingColumns(try $0.relation.deduplicated(keys: named, withinWatermark: false))
            }
        }

        func selecting(_ names: [String]) throws -> Frame {
            try graph.analysis.copy(
                names.compactMap { columns[$0] }, of: rows ?? .singleRow, names: names)
        }
    }

    /// A struct of the first columns, followed by copies of the keys.
    private func nested(_ input: Frame, width: Int? = nil, keys: [Int]) throws -> Frame {
        let fields = input.columns.indices.prefix(width ?? .max).flatMap {
            [ExpressionSyntax.text(input.name($0)), input.reference($0)]
        }
        return try analysis.select(
            [.call("named_struct", fields).named("row")] + keys.map { input.reference($0) },
            over: input)
    }

    private func rows(of input: Frame, where condition: ExpressionSyntax) throws -> Frame {
        let kept = try analysis.binder.filter(input.input, by: condition)
        return input.keepingColumns(
            try analysis.binder.project(kept, columns: Array(input.columns.indices), names: []))
    }

    func matches(of motif: Motif) throws -> Frame {
        let vertices = try nested(vertices, keys: [id])
        let edges = try nested(edges, keys: [source, target])
        var matches = Matches(in: self)
        for term in motif.terms {
            switch term {
            case .vertex(let name): try matches.add(vertex: name, of: vertices)
            case .edge(let from, let name, let to):
                try matches.add(edge: name, of: edges, ends: [from, to], in: vertices)
            case .noEdge(let from, let to):
                for case let name? in [from, to] { try matches.add(vertex: name, of: vertices) }
                try matches.remove(edgeOf: edges, ends: [from, to])
            }
        }
        return try matches.selecting(motif.names)
    }

    func triplets() throws -> Frame {
        try matches(of: Motif([.edge(from: "src", name: "edge", to: "dst")]))
    }

    func aggregate(_ body: ProtoMessage<GraphProto.AggregateMessages>) throws -> Frame {
        let triplets = try triplets()
        var sent: [QuerySyntax] = []
        for (field, receiver) in [
            (GraphProto.AggregateMessages.sendToSrc, "src"), (.sendToDst, "dst"),
        ] {
            let parts = try body.messages(field).map { try expression($0, over: triplets) }
            guard !parts.isEmpty else { continue }
            let address = ExpressionSyntax(
                .name([Identifier(receiver), Identifier(vertices.name(id))]))
            let message = parts.count == 1 ? parts[0] : .call("struct", parts)
            let rows = try analysis.select(
                [address.named("id"), message.named("MSG")], over: triplets)
            sent.append(analysis.query(for: rows))
        }
        guard let first = sent.first else {
            throw SparkError(.illegalArgument, "aggregateMessages requires sendToSrc or sendToDst")
        }
        let union = QuerySyntax(
            .set(.union, keepsDuplicates: true, sent), at: ExpressionSyntax.nowhere)
        let messages = try analysis.frame(of: sent.count == 1 ? first : union)
        let results = try body.messages(.aggCol).map { try expression($0, over: messages) }
        var syntax = SelectSyntax([messages.reference(0)] + results)
        syntax.groups = [.expressions([messages.reference(0)])]
        return try analysis.select(syntax, over: messages, isAggregation: true)
    }

    /// `bfs`. The columns depend on the length of the paths, so the search is part of the analysis.
    /// The joins then read only the vertices that are on a shortest path.
    func search(_ body: ProtoMessage<GraphProto.BFS>) throws -> Frame {
        let lengthMax = Int(body.int(.maxPathLength) ?? 0)
        guard lengthMax >= 0 else {
            throw SparkError(
                .illegalArgument, "maxPathLength must not be negative, but is \(lengthMax)")
        }
        let width = vertices.columns.count
        let marks = try [GraphProto.BFS.fromExpr, .toExpr].map { field in
            // A filter checks that the expression is a condition.
            _ = try filter(vertices, by: try body.child(field))
            return try expression(try body.child(field), over: vertices).cast(to: .boolean)
        }
        let edges =
            body.has(.edgeFilter) ? try filter(edges, by: try body.child(.edgeFilter)) : edges
        let placed = try adding(
            SparkField("position", .int), by: .pathPositions(lengthMax: lengthMax),
            to: try analysis.select(
                (0..<width).map { vertices.reference($0) } + marks, over: vertices),
            edges: edges)
        let position = placed.reference(width + 2)
        let longest = try analysis.select([.call("max", [position])], over: placed)
        guard let found = try analysis.collect(longest, for: "bfs").first?.first?.integerValue
        else {
            return vertices.keepingColumns(vertices.relation.slice(limit: 0))
        }
        let length = Int(found)
        guard length <= Self.pathLengthMax else {
            throw SparkError(
                .analysis,
                "the shortest paths have \(length) edges, but bfs returns at most "
                    + "\(Self.pathLengthMax); use shortestPaths for their length")
        }
        func layer(_ step: Int) throws -> Frame {
            var conditions = [ExpressionSyntax.call("=", [position, .number(step)])]
            if step == 0 { conditions.append(placed.reference(width)) }
            if step == length { conditions.append(placed.reference(width + 1)) }
            let kept = try rows(of: placed, where: .all(conditions) ?? position)
            return try nested(kept, width: width, keys: [id])
        }
        guard length > 0 else {
            return try analysis.copy([0, 0], of: try layer(0), names: ["from", "to"])
        }
        let links = try nested(edges, keys: [source, target])
        var matches = Matches(in: self)
        var names = ["from"]
        try matches.add(vertex: "from", of: try layer(0))
        for step in 1...length {
            let edge = "e\(step - 1)"
            let next = step == length ? "to" : "v\(step)"
            try matches.add(edge: edge, of: links, ends: [names.last, next], in: try layer(step))
            names += [edge, next]
        }
        return try matches.selecting(names)
    }
}
