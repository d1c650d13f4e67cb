/// Formats node IDs as `node 1` or `nodes 1, 2`.
package func nodeList(_ nodes: [Int32]) -> String {
    (nodes.count == 1 ? "node " : "nodes ") + nodes.map { "\($0)" }.joined(separator: ", ")
}
