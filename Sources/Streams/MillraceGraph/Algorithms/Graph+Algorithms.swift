internal import MillraceStreams

extension Graph {
    /// Computes the PageRank of each vertex. The ranks of a snapshot sum to 1.
    ///
    /// Weights are ignored. A vertex without outgoing edges gives its rank to all vertices equally.
    ///
    /// GraphX's ranks sum to the number of vertices, and its `resetProb` is 1 − `damping`.
    /// - Parameters:
    ///   - iterations: The number of iterations (default: 20). With `tolerance`, the maximum number
    ///     (default: 1,000); reaching it is reported as not converged.
    ///   - damping: The probability of following an edge, from 0 to 1.
    ///   - tolerance: Starts from the previous snapshot's ranks, and stops when the absolute
    ///     changes of one iteration sum to less than this. Without it, every rank starts at 1/n.
    ///   - name: The name of the operator's state.
    /// - Returns: The rank of each vertex.
    public func pageRank(
        iterations: Int? = nil, damping: Double = 0.85, tolerance: Double? = nil,
        name: String? = nil
    ) -> GraphResult<Double> {
        let limit = iterations ?? (tolerance == nil ? 20 : 1000)
        requirePositive(limit, "pageRank: iterations:")
        if !(0...1).contains(damping) {
            job.refuse("pageRank: damping: must be from 0 to 1, but is \(damping)")
        }
        if let tolerance, !(tolerance > 0 && tolerance.isFinite) {
            job.refuse("pageRank: tolerance: must be positive and finite, but is \(tolerance)")
        }
        return run("pageRank", name: name, limitParameter: "iterations", as: Double.self) {
            PageRank($0, iterations: limit, damping: damping, tolerance: tolerance)
        }
    }

    /// Finds the weakly connected components.
    /// - Parameters:
    ///   - maxSteps: The step limit; reaching it is reported as not converged. One lane needs one
    ///     step. Several lanes can need one for each edge of the longest shortest path.
    ///   - name: The name of the operator's state.
    /// - Returns: For each vertex, the smallest ID in its component.
    public func connectedComponents(
        maxSteps: Int = 10_000, name: String? = nil
    ) -> GraphResult<Int64> {
        requirePositive(maxSteps, "connectedComponents: maxSteps:")
        return run("connectedComponents", name: name, as: Int64.self) {
            ConnectedComponents($0, maxSteps: maxSteps)
        }
    }

    /// Computes the distance from one vertex to every other, following the direction of the edges.
    /// - Parameters:
    ///   - source: The ID of the start vertex. An upgrade cannot change it.
    ///   - weighted: Whether to sum the weights or count the edges. An upgrade cannot change it.
    ///   - maxSteps: The step limit; reaching it is reported as not converged. One lane needs one
    ///     step. Several lanes can need one for each edge of the longest shortest path.
    ///   - name: The name of the operator's state.
    /// - Returns: The distance of each reachable vertex. Other vertices have no value.
    public func shortestPaths(
        from source: Int64, weighted: Bool = true, maxSteps: Int = 10_000, name: String? = nil
    ) -> GraphResult<Double> {
        requirePositive(maxSteps, "shortestPaths: maxSteps:")
        let details = "source=\(source) weighted=\(weighted)"
        return run("shortestPaths", details: details, name: name, as: Double.self) {
            ShortestPaths($0, source: source, weighted: weighted, maxSteps: maxSteps)
        }
    }

    /// Counts the triangles that each vertex is part of, ignoring directions and self-loops.
    /// - Parameter name: The name of the operator's state.
    /// - Returns: The count of each vertex. The counts sum to three times the number of triangles.
    public func triangleCount(name: String? = nil) -> GraphResult<Int64> {
        run("triangleCount", name: name, as: Int64.self) { TriangleCount($0) }
    }

    /// Detects communities by synchronous label propagation.
    ///
    /// Each vertex starts with its ID as its label. In each iteration it takes the most frequent
    /// label of its neighbors in both directions; a tie goes to the smallest label.
    ///
    /// A mutual pair or a self-loop counts twice. Labels can alternate forever, so the number of
    /// iterations defines the result, and it is always reported as converged.
    /// - Parameters:
    ///   - iterations: The number of iterations.
    ///   - name: The name of the operator's state.
    /// - Returns: The label of each vertex.
    public func labelPropagation(iterations: Int = 20, name: String? = nil) -> GraphResult<Int64> {
        requirePositive(iterations, "labelPropagation: iterations:")
        return run("labelPropagation", name: name, as: Int64.self) {
            LabelPropagation($0, iterations: iterations)
        }
    }

    private func requirePositive(_ value: Int, _ parameter: String) {
        if value < 1 { job.refuse("\(parameter) must be at least 1, but is \(value)") }
    }
}
