internal import MillraceBase
internal import MillraceStreams

/// Numbers strings in the order of their insertion. It compares bytes, because Swift's strings
/// equate different Unicode spellings.
package struct TermIndex: Sendable {
    private var text: [UInt8] = []
    private var ends: [Int] = [0]
    /// An open-addressing table of the numbers, with -1 for a free slot.
    private var slots = [Int32](repeating: -1, count: 16)

    init() {}

    /// - Returns: nil if a term is repeated.
    package init?(distinct terms: [String]) {
        self.init(terms)
        guard count == terms.count else { return nil }
    }

    init(_ terms: [String]) {
        for var term in terms { term.withUTF8 { _ = insert($0) } }
    }

    package var count: Int { ends.count - 1 }
    var byteCount: Int { text.count + 24 * ends.count }

    package subscript(number: Int) -> String {
        String(decoding: text[ends[number]..<ends[number + 1]], as: UTF8.self)
    }

    func number(of term: Bytes) -> Int? {
        let number = Int(slots[slot(of: term)])
        return number < 0 ? nil : number
    }

    mutating func insert(_ term: Bytes) -> Int {
        let place = slot(of: term)
        guard slots[place] < 0 else { return Int(slots[place]) }
        slots[place] = Int32(count)
        text.append(contentsOf: term)
        ends.append(text.count)
        if count * 2 > slots.count {
            slots = Array(repeating: -1, count: slots.count * 2)
            for number in 0..<count { slots[withTerm(number, slot)] = Int32(number) }
        }
        return count - 1
    }

    func withTerm<Result>(_ number: Int, _ body: (Bytes) throws -> Result) rethrows -> Result {
        try text.withUnsafeBufferPointer {
            try body(Bytes(rebasing: $0[ends[number]..<ends[number + 1]]))
        }
    }

    private func slot(of term: Bytes) -> Int {
        let mask = slots.count - 1
        var place = Int(Murmur3.hash(UnsafeRawBufferPointer(term))) & mask
        while slots[place] >= 0,
            !withTerm(Int(slots[place]), { $0.count == term.count && compareBytes($0, term) == 0 })
        {
            place = (place + 1) & mask
        }
        return place
    }
}
