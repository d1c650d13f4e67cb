/// Virtual time, in nanoseconds, and what is to happen in it: by time, then in the order in which
/// it was planned.
final class Timeline {
    /// A heap's item is small: what it stands for lies beside.
    private struct Item {
        var time: Int64
        var order: UInt32
        var slot: Int32

        static func < (a: Item, b: Item) -> Bool {
            a.time == b.time ? a.order < b.order : a.time < b.time
        }
    }

    private(set) var now: Int64 = 0
    /// How much has happened.
    private(set) var count = 0
    private var heap: [Item] = []
    private var actions: [(() -> Void)?] = []
    private var free: [Int32] = []
    private var order: UInt32 = 0

    func at(_ time: Int64, _ action: @escaping () -> Void) {
        order &+= 1
        let slot: Int32
        if let reused = free.popLast() {
            slot = reused
            actions[Int(slot)] = action
        } else {
            slot = Int32(actions.count)
            actions.append(action)
        }
        heap.append(Item(time: max(time, now), order: order, slot: slot))
        rise()
    }

    func after(_ delay: Int64, _ action: @escaping () -> Void) { at(now + delay, action) }

    /// Lets the next thing happen; false, and it is `end`, if nothing is left before.
    func step(before end: Int64) -> Bool {
        guard let first = heap.first, first.time < end else {
            now = max(now, end)
            return false
        }
        now = first.time
        count += 1
        let last = heap.removeLast()
        if !heap.isEmpty {
            heap[0] = last
            sink()
        }
        free.append(first.slot)
        let action = actions[Int(first.slot)].take()
        action?()
        return true
    }

    private func rise() {
        var child = heap.count - 1
        while child > 0 {
            let parent = (child - 1) / 2
            guard heap[child] < heap[parent] else { return }
            heap.swapAt(child, parent)
            child = parent
        }
    }

    private func sink() {
        var parent = 0
        while true {
            var child = 2 * parent + 1
            guard child < heap.count else { return }
            if child + 1 < heap.count, heap[child + 1] < heap[child] { child += 1 }
            guard heap[child] < heap[parent] else { return }
            heap.swapAt(child, parent)
            parent = child
        }
    }
}
