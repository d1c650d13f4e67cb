internal import Glibc
internal import MillraceBase

/// Grows one tree in steps. `measure` sums this process's rows for some nodes, and `decide` gets
/// the sums of all processes. The tree does not depend on the order in which nodes are measured.
final class TreeGrower {
    /// A node while the tree grows.
    private struct Draft {
        /// Its part of `rows`.
        var range: Range<Int>
        let depth: Int
        /// Selects its features, and the seeds of its children.
        var generator: SeededGenerator
        /// Its statistics and the number of its rows. The histogram is measured after them.
        var sums: [Double] = []
        /// The ascending positions of the features that it considers.
        var places: [Int] = []
        var split: (node: Tree.Node, gain: Double, firstChild: Int)?
    }

    /// What is measured at once.
    private enum Step {
        /// The statistics of the root or of two siblings. Their parent's histogram is empty unless
        /// it is worth a subtraction.
        case sums(Range<Int>, parent: [Double])
        /// With `sibling`, the histogram of that larger node is the parent's minus this one.
        case histogram(Int, sibling: (index: Int, parent: [Double])?)
    }

    private typealias Sums = UnsafeMutablePointer<Double>

    /// A subtraction passes on the rounding of the parent, which could decide ties in a small node.
    private static let subtractedRowsMin = 2048.0
    private static let keptNumbersMax = 1 << 20

    /// What `measure` has found.
    var numbers: [Double] = []
    private let data: BinnedSet
    private let settings: TreeSettings
    private let labels: [Double]
    /// How often the sample has each row.
    private var counts: [UInt8] = []
    private var rows: [Int32] = []
    private var drafts: [Draft] = []
    /// The steps that wait, and those that are being measured.
    private var open = [Step.sums(0..<1, parent: [])]
    private var measured: [Step] = []
    /// Has only the category sets of the drafts.
    private var categories: Tree
    /// The statistics of a bin, followed by the number of its rows.
    private let width: Int
    /// For each bin, where a node's histogram has it; -1 outside `addHistogram`.
    private var offsets: [Int32]
    private let finder: SplitFinder

    init(_ data: BinnedSet, labels: [Double], _ settings: TreeSettings, seed: UInt64) {
        self.data = data
        self.labels = labels
        self.settings = settings
        categories = Tree(width: settings.classCount ?? 3)
        width = categories.width + 1
        offsets = Array(repeating: -1, count: data.owners.count)
        finder = SplitFinder(data, settings, width: width)

        var generator = SeededGenerator(seed: seed)
        drawSample(seed: generator.next())
        drafts = [Draft(range: rows.indices, depth: 0, generator: generator)]
    }

    private func drawSample(seed: UInt64) {
        let rate = settings.samplingRate
        guard rate < 1 || settings.samplesWithReplacement else {
            counts = Array(repeating: 1, count: labels.count)
            return rows = Array(0..<Int32(labels.count))
        }

        // The chance that the sample has a row at most 0, 1, 2 or more times.
        var bounds = [1 - rate]
        if settings.samplesWithReplacement {
            var chance = exp(-rate)
            bounds = [chance]
            for count in 1..<16 {
                chance *= rate / Double(count)
                bounds.append(bounds[count - 1] + chance)
            }
        }
        bounds += repeatElement(1, count: 4)
        let set = data.set
        let common = SIMD4(bounds.prefix(4))
        counts = labels.indices.map { row in
            let drawn = set.draw(forRow: row, seed: seed)
            // Comparisons without branches, because their results are random.
            let passed = SIMD4<Double>.zero.replacing(with: 1, where: common .<= drawn).sum()
            return UInt8(passed < 4 ? Int(passed) : bounds.count { $0 <= drawn })
        }
        rows = Array(unsafeUninitializedCapacity: counts.count + 1) { [counts] rows, length in
            for row in counts.indices {
                rows[length] = Int32(row)
                length &+= counts[row] > 0 ? 1 : 0
            }
        }
    }

    var isDone: Bool { open.isEmpty }

    /// Measures at least one node, and stops once `numbers` has this size.
    func measure(numbers limit: Int) {
        numbers.removeAll(keepingCapacity: true)
        measured.removeAll(keepingCapacity: true)
        while measured.isEmpty || numbers.count < limit, let step = open.popLast() {
            measured.append(step)
            var own: [Double] = []
            swap(&own, &numbers)
            let start = own.count
            own += repeatElement(0, count: size(of: step))
            own.withUnsafeMutableBufferPointer {
                guard let sums = $0.baseAddress?.advanced(by: start) else { return }
                switch step {
                case .histogram(let index, _): addHistogram(of: drafts[index], to: sums)
                case .sums(let nodes, _):
                    for (place, index) in nodes.enumerated() {
                        addRows(drafts[index].range, to: sums + place * width)
                    }
                }
            }
            numbers = own
        }
    }

    func decide() {
        var rest = numbers[...]
        for step in measured {
            let found = Array(rest.prefix(size(of: step)))
            rest = rest.dropFirst(found.count)
            switch step {
            case .sums(let nodes, let parent): note(found, of: nodes, parent: parent)
            case .histogram(let index, let sibling):
                if let sibling { divide(sibling.index, by: subtract(found, from: sibling.parent)) }
                divide(index, by: found)
            }
        }
    }

    private func size(of step: Step) -> Int {
        switch step {
        case .sums(let nodes, _): width * nodes.count
        case .histogram(let index, _):
            width * drafts[index].places.reduce(0) { $0 + data.features[$1].bins.count }
        }
    }

    private func impurity(_ sums: [Double]) -> Double {
        sums.dropLast().withUnsafeBufferPointer(settings.impurity.of)
    }

    private func note(_ sums: [Double], of nodes: Range<Int>, parent: [Double]) {
        for (place, index) in nodes.enumerated() {
            drafts[index].sums = Array(sums[(place * width)...].prefix(width))
            guard drafts[index].depth < settings.maxDepth,
                abs(impurity(drafts[index].sums)) >= .ulpOfOne
            else { continue }
            var generator = drafts[index].generator
            drafts[index].places = selectFeatures(drafts[index].range, &generator)
            drafts[index].generator = generator
        }

        let wanted = nodes.filter { !drafts[$0].places.isEmpty }
        guard !parent.isEmpty, wanted.count == 2,
            wanted.allSatisfy({ drafts[$0].places.count == data.features.count })
        else { return open += wanted.reversed().map { .histogram($0, sibling: nil) } }

        let smaller = sums[width - 1] <= sums[2 * width - 1] ? 0 : 1
        open.append(.histogram(wanted[smaller], sibling: (wanted[1 - smaller], parent)))
    }

    /// A bin without rows must have no remainder from rounding.
    private func subtract(_ part: [Double], from whole: [Double]) -> [Double] {
        var rest = zip(whole, part).map(-)
        for start in stride(from: 0, to: rest.count, by: width) where rest[start + width - 1] == 0 {
            for place in start..<start + width { rest[place] = 0 }
        }
        return rest
    }

    private func divide(_ index: Int, by histogram: [Double]) {
        var draft = drafts[index]
        drafts[index].places = []
        // The finder fills the bins that hold zero.
        var filled = histogram
        let found = filled.withUnsafeMutableBufferPointer { bins in
            bins.baseAddress.flatMap {
                finder.best(
                    among: draft.places, in: $0, of: draft.sums, impurity: impurity(draft.sums))
            }
        }
        guard let split = found else { return }

        let feature = data.features[split.place]
        var node = Tree.Node(feature: Int32(feature.index))
        if feature.kind == .continuous {
            node.value = feature.thresholds[split.left.count - 1]
        } else {
            node.categories = Int32(categories.categorySets.count)
            categories.categorySets.append(
                .init(left: split.left.sorted().map(Double.init), count: feature.bins.count))
        }
        drafts[index].split = (node, split.gain, drafts.count)
        let middle = partition(draft.range, by: node, split)
        let subtracts =
            settings.featuresPerNode >= data.set.size && draft.places.count == data.features.count
            && draft.sums[width - 1] >= Self.subtractedRowsMin
            && histogram.count <= Self.keptNumbersMax
        open.append(.sums(drafts.count..<drafts.count + 2, parent: subtracts ? histogram : []))
        for range in [draft.range.lowerBound..<middle, middle..<draft.range.upperBound] {
            let generator = SeededGenerator(seed: draft.generator.next())
            drafts.append(Draft(range: range, depth: draft.depth + 1, generator: generator))
        }
    }

    /// - Returns: where the right side starts.
    private func partition(_ range: Range<Int>, by node: Tree.Node, _ split: SplitFinder.Split)
        -> Int
    {
        guard let columns = data.columns else {
            let categories = categories
            return data.set.withRows { all in
                partition(range) { categories.goesLeft(all[$0], at: node) ? 1 : 0 }
            }
        }

        var isLeft = [Int](repeating: 0, count: 256)
        for bin in split.left { isLeft[bin] = 1 }
        let start = split.place * labels.count
        return partition(range) { isLeft[Int(columns[start &+ $0])] }
    }

    /// Keeps the order of the rows on each side, so that they are read in ascending order.
    /// - Parameter isLeft: Returns 1 or 0 for a row.
    @inline(__always) private func partition(_ range: Range<Int>, isLeft: (Int) -> Int) -> Int {
        var middle = range.lowerBound
        rows.withUnsafeMutableBufferPointer { rows in
            withUnsafeTemporaryAllocation(of: Int32.self, capacity: range.count + 1) { others in
                var count = 0
                // Writing to both sides avoids a branch that cannot be predicted.
                for place in range {
                    let row = rows[place]
                    let step = isLeft(Int(row))
                    rows[middle] = row
                    others[count] = row
                    middle &+= step
                    count &+= 1 &- step
                }
                for place in 0..<count { rows[middle + place] = others[place] }
            }
        }
        return middle
    }

    /// Calls `body` with each row, and with a function that adds it to sums.
    @inline(__always)
    private func forEachRow(
        _ range: Range<Int>, _ body: (_ row: Int, _ add: (Sums) -> Void) -> Void
    ) {
        let rows = rows
        let counts = counts
        let labels = labels
        let weights = data.set.weights
        let last = width - 1
        guard settings.impurity == .variance else {
            for place in range {
                let row = Int(rows[place])
                let count = Double(counts[row])
                let weight = count * weights[row]
                let label = Int(labels[row])
                body(row) {
                    $0[label] += weight
                    $0[last] += count
                }
            }
            return
        }

        for place in range {
            let row = Int(rows[place])
            let count = Double(counts[row])
            let weight = count * weights[row]
            let label = labels[row]
            let added = SIMD4(weight, weight * label, weight * label * label, count)
            body(row) {
                let target = UnsafeMutableRawPointer($0)
                let sum = target.loadUnaligned(as: SIMD4<Double>.self) + added
                target.storeBytes(of: sum, as: SIMD4<Double>.self)
            }
        }
    }

    private func addRows(_ range: Range<Int>, to sums: Sums) {
        forEachRow(range) { _, add in add(sums) }
    }

    private func selectFeatures(_ range: Range<Int>, _ generator: inout SeededGenerator) -> [Int] {
        let size = data.set.size
        var places: Set<Int> = []
        if settings.featuresPerNode < size {
            var drawn: Set<Int> = []
            for limit in (size - settings.featuresPerNode)..<size {
                let feature = Int.random(in: 0...limit, using: &generator)
                if !drawn.insert(feature).inserted { drawn.insert(limit) }
            }
            places = Set(drawn.map { Int(data.places[$0]) }).subtracting([-1])
        } else if data.set.team == nil, data.columns == nil,
            range.count * (data.entries.count / labels.count + 1) < data.features.count
        {
            // Most features of a small sparse node are zero in all its rows.
            for row in rows[range].lazy.map(Int.init) {
                for bin in data.entries[data.starts[row]..<data.starts[row + 1]] {
                    places.insert(Int(data.owners[Int(bin)]))
                }
            }
        } else {
            return Array(data.features.indices)
        }
        return places.sorted()
    }

    /// Leaves the bins that hold zero empty.
    private func addHistogram(of draft: Draft, to histogram: Sums) {
        guard let columns = data.columns else { return addEntries(of: draft, to: histogram) }

        let width = width
        var next = histogram
        columns.withUnsafeBufferPointer { columns in
            guard let first = columns.baseAddress else { return }
            let targets = draft.places.map { place in
                defer { next += data.features[place].bins.count * width }
                return (bins: first + place * labels.count, sums: next)
            }
            targets.withUnsafeBufferPointer { targets in
                forEachRow(draft.range) { row, add in
                    for target in targets { add(target.sums + Int(target.bins[row]) &* width) }
                }
            }
            for (place, target) in zip(draft.places, targets) {
                let zero = data.features[place].zeroBin - data.features[place].bins.lowerBound
                (target.sums + zero * width).update(repeating: 0, count: width)
            }
        }
    }

    private func addEntries(of draft: Draft, to histogram: Sums) {
        let bins = draft.places.lazy.flatMap { [data] in data.features[$0].bins }
        for (place, bin) in bins.enumerated() { offsets[bin] = Int32(place) }
        let width = width
        data.entries.withUnsafeBufferPointer { entries in
            offsets.withUnsafeBufferPointer { offsets in
                forEachRow(draft.range) { [starts = data.starts] row, add in
                    for entry in starts[row]..<starts[row + 1] {
                        let offset = Int(offsets[Int(entries[entry])])
                        if offset >= 0 { add(histogram + offset &* width) }
                    }
                }
            }
        }
        for bin in bins { offsets[bin] = -1 }
    }

    /// The finished tree.
    var tree: Tree {
        var tree = Tree(width: width - 1)
        add(drafts[0], to: &tree)
        tree.finish()
        return tree
    }

    private func add(_ draft: Draft, to tree: inout Tree) {
        let own = Array(draft.sums.dropLast())
        let index = tree.nodes.count
        let prediction =
            settings.impurity != .variance
            ? Double(own.indexOfHighest) : own[0] > 0 ? own[1] / own[0] : 0
        tree.nodes.append(Tree.Node(value: prediction))
        tree.details.append(
            Tree.Details(
                prediction: prediction, impurity: impurity(draft.sums),
                rawCount: Int64(draft.sums[width - 1])))
        tree.statistics += own
        guard let (division, gain, firstChild) = draft.split else { return }

        var node = division
        add(drafts[firstChild], to: &tree)
        node.right = Int32(tree.nodes.count)
        add(drafts[firstChild + 1], to: &tree)
        if settings.prunes, tree.nodes.count == index + 3,
            tree.nodes[index + 1].value == tree.nodes[index + 2].value
        {
            tree.nodes.removeLast(2)
            tree.details.removeLast(2)
            tree.statistics.removeLast(2 * tree.width)
            return
        }
        if node.categories >= 0 {
            tree.categorySets.append(categories.categorySets[Int(node.categories)])
            node.categories = Int32(tree.categorySets.count - 1)
        }
        tree.nodes[index] = node
        tree.details[index].gain = gain
    }
}
