/// The fewest insertions, deletions and replacements that turn one text into the other.
/// - Parameter countsSwaps: Whether swapping two neighbors is also one edit.
package func editDistance(_ from: String, _ to: String, countsSwaps: Bool = false) -> Int {
    let source = Array(from.unicodeScalars)
    let target = Array(to.unicodeScalars)
    var last = Array(0...target.count)
    var beforeLast = last
    var row = last
    for i in source.indices {
        row[0] = i + 1
        for j in target.indices {
            var best = min(row[j] + 1, last[j + 1] + 1, last[j] + (source[i] == target[j] ? 0 : 1))
            if countsSwaps, i > 0, j > 0, source[i] == target[j - 1], source[i - 1] == target[j] {
                best = min(best, beforeLast[j - 1] + 1)
            }
            row[j + 1] = best
        }
        swap(&beforeLast, &last)
        swap(&last, &row)
    }
    return last[target.count]
}
