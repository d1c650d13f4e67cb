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

    private typealias Sums = UnsafeMutablePointer<Double>

    /// What `measure` has found.
    var numbers: [Double] = []
    private let data: BinnedSet
    private let settings: TreeSettings
    private let labels: [Double]
    /// How often the sample has each row.
    private var counts: [UInt8] = []
    private var rows: [Int32] = []
    private var drafts: [Draft] = []
    /// The drafts that wait for sums, and those that are being measured.
    private var open = [0]
    private var measured: [Int] = []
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
        while measured.isEmpty || numbers.count < limit, let index = open.popLast() {
            measured.append(index)
            let draft = drafts[index]
            var own: [Double] = []
            swap(&own, &numbers)
            let start = own.count
            own += repeatElement(0, count: size(of: draft))
            own.withUnsafeMutableBufferPointer {
                guard let sums = $0.baseAddress?.advanced(by: start) else { return }
                guard draft.sums.isEmpty else { return addHistogram(of: draft, to: sums) }
                for place in draft.range { withAdder(ofRow: Int(rows[place])) { $0(sums) } }
            }
            numbers = own
        }
    }

    func decide() {
        var own: [Double] = []
        swap(&own, &numbers)
        own.withUnsafeMutableBufferPointer {
            guard var next = $0.baseAddress else { return }
            for index in measured {
                let count = size(of: drafts[index])
                if drafts[index].sums.isEmpty {
                    note(Array(UnsafeBufferPointer(start: next, count: count)), of: index)
                } else {
                    divide(index, by: next)
                }
                next += count
            }
        }
        numbers = own
    }

    private func size(of draft: Draft) -> Int {
        width
            * (draft.sums.isEmpty
                ? 1 : draft.places.reduce(0) { $0 + data.features[$1].bins.count })
    }

    private func impurity(_ sums: [Double]) -> Double {
        sums.dropLast().withUnsafeBufferPointer(settings.impurity.of)
    }

    private func note(_ sums: [Double], of index: Int) {
        drafts[index].sums = sums
        guard drafts[index].depth < settings.maxDepth, abs(impurity(sums)) >= .ulpOfOne else {
            return
        }
        var generator = drafts[index].generator
        drafts[index].places = selectFeatures(drafts[index].range, &generator)
        drafts[index].generator = generator
        if !drafts[index].places.isEmpty { open.append(index) }
    }

    private func divide(_ index: Int, by histogram: Sums) {
        var draft = drafts[index]
        drafts[index].places = []
        guard
            let split = finder.best(
                among: draft.places, in: histogram, of: draft.sums, impurity: impurity(draft.sums))
        else { return }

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
        let middle = partition(draft.range, by: node)
        open += [drafts.count + 1, drafts.count]
        for range in [draft.range.lowerBound..<middle, middle..<draft.range.upperBound] {
            let generator = SeededGenerator(seed: draft.generator.next())
            drafts.append(Draft(range: range, depth: draft.depth + 1, generator: generator))
        }
    }

    /// Keeps the order of the rows on each side, so that they are read in ascending order.
    private func partition(_ range: Range<Int>, by node: Tree.Node) -> Int {
        let categories = categories
        var middle = range.lowerBound
        rows.withUnsafeMutableBufferPointer { rows in
            withUnsafeTemporaryAllocation(of: Int32.self, capacity: range.count + 1) { others in
                var count = 0
                data.set.withRows { all in
                    // Writing to both sides avoids a branch that cannot be predicted.
                    for place in range {
                        let row = rows[place]
                        let step = categories.goesLeft(all[Int(row)], at: node) ? 1 : 0
                        rows[middle] = row
                        others[count] = row
                        middle &+= step
                        count &+= 1 &- step
                    }
                }
                for place in 0..<count { rows[middle + place] = others[place] }
            }
        }
        return middle
    }

    /// Calls `body` with a function that adds the row to sums.
    @inline(__always) private func withAdder(ofRow row: Int, _ body: ((Sums) -> Void) -> Void) {
        let count = Double(counts[row])
        let label = labels[row]
        let last = width - 1
        let weight = count * data.set.weights[row]
        if settings.impurity == .variance {
            let added = SIMD4(weight, weight * label, weight * label * label, count)
            body {
                let place = UnsafeMutableRawPointer($0)
                let sum = place.loadUnaligned(as: SIMD4<Double>.self) + added
                place.storeBytes(of: sum, as: SIMD4<Double>.self)
            }
        } else {
            let place = Int(label)
            body { ($0[place], $0[last]) = ($0[place] + weight, $0[last] + count) }
        }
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
        } else if data.set.team == nil,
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

    private func addHistogram(of draft: Draft, to histogram: Sums) {
        let bins = draft.places.lazy.flatMap { [data] in data.features[$0].bins }
        for (place, bin) in bins.enumerated() { offsets[bin] = Int32(place) }
        let width = width
        data.entries.withUnsafeBufferPointer { entries in
            offsets.withUnsafeBufferPointer { offsets in
                for place in draft.range {
                    let row = Int(rows[place])
                    let own = data.starts[row]..<data.starts[row + 1]
                    withAdder(ofRow: row) { add in
                        for entry in own {
                            let offset = Int(offsets[Int(entries[entry])])
                            if offset >= 0 { add(histogram + offset &* width) }
                        }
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
