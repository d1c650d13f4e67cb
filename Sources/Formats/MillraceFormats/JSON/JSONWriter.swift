internal import MillraceBase

/// Writes `Encodable` values as JSON. Make one and keep it: its memory is used again.
///
/// Equal values have equal texts: fields stand in the order in which they are encoded, those of a
/// dictionary in the order of their names, elements of a set in that of their texts.
public final class JSONWriter {
    @usableFromInline let output: JSONOutput

    @usableFromInline package init(_ options: JSONOptions = JSONOptions()) {
        output = JSONOutput(options)
    }
    deinit { output.giveBack() }

    /// Forgets what was written.
    @usableFromInline package func reset() { output.reset() }

    /// Writes a value behind what was written before.
    /// - Throws: `JSONError`, and what the type's own code throws. Nothing of the value stays then.
    @inlinable package func encode<Value: Encodable>(_ value: Value) throws {
        // Decided at compile time where `Value` is known.
        if Value.self == Int.self {
            output.integer(unsafeBitCast(value, to: Int.self))
        } else if Value.self == String.self {
            output.string(unsafeBitCast(value, to: String.self))
        } else {
            try output.value(value)
        }
    }

    /// What was written since the last `reset`.
    @inlinable
    package func withBytes<Result>(
        _ body: (UnsafeBufferPointer<UInt8>) throws -> Result
    ) rethrows -> Result { try body(output.written) }
}

/// A text that is being written.
@usableFromInline struct JSONOutput {
    /// What the value being written has done so far.
    enum State: UInt8 {
        case nothing, scalar, array, object, dictionary, confused
        var isObject: Bool { self == .object || self == .dictionary }
    }
    /// The text of a container that is filled while its surroundings are written, too.
    struct Part {
        var place: Int
        var output: JSONOutput
    }
    struct Core {
        var bytes: UnsafeMutablePointer<UInt8>
        var capacity: Int
        var count = 0
        var state = State.nothing
        /// Nothing is in the container yet.
        var isEmpty = true
        var depth = 0
        /// By place.
        var parts: [Part] = []
        var containers = JSONContainers()
        var options = JSONOptions()
        /// Of a part: the text that it belongs to, and how long that was when the part began.
        var outer: (output: JSONOutput, count: Int)?
    }
    /// Only an address, for the same reason as a `JSONTape`'s.
    let core: UnsafeMutablePointer<Core>

    private static let spares = JSONSpares<Core>()
    /// What is kept between texts; a large one's memory is given back.
    private static let keptCapacity = 1 << 16

    init(_ options: JSONOptions) {
        if let core = JSONOutput.spares.take() {
            self.core = core
        } else {
            core = .allocate(capacity: 1)
            core.initialize(to: Core(bytes: .allocate(capacity: 512), capacity: 512))
        }
        core.pointee.options = options
    }
    func giveBack() {
        dropParts(from: 0)
        reset()
        // A part began as deep as it lay; whoever takes this over begins at the top.
        core.pointee.depth = 0
        core.pointee.outer = nil
        JSONOutput.spares.keep(core)
    }

    @usableFromInline var written: UnsafeBufferPointer<UInt8> {
        UnsafeBufferPointer(start: core.pointee.bytes, count: core.pointee.count)
    }

    @usableFromInline func reset() {
        core.pointee.count = 0
        guard core.pointee.capacity > JSONOutput.keptCapacity else { return }
        core.pointee.bytes.deallocate()
        (core.pointee.bytes, core.pointee.capacity) = (.allocate(capacity: 512), 512)
    }

    // MARK: Values

    @usableFromInline func value<Value: Encodable>(_ value: Value) throws {
        if Value.self == Timestamp.self {
            return try timestamp(unsafeBitCast(value, to: Timestamp.self))
        }
        if core.pointee.options.isExternal, let type = FoundationType(Value.self),
            try foundationValue(value, type)
        {
            return
        }
        let (start, state, isEmpty) = (core.pointee.count, core.pointee.state, core.pointee.isEmpty)
        let (depth, parts) = (core.pointee.depth, core.pointee.parts.count)
        (core.pointee.state, core.pointee.isEmpty) = (.nothing, true)
        defer {
            (core.pointee.state, core.pointee.isEmpty) = (state, isEmpty)
            core.pointee.depth = depth
        }
        do {
            guard depth < JSONScanner.maxDepth else {
                throw unwritable("nesting deeper than \(JSONScanner.maxDepth) levels")
            }
            try value.encode(to: JSONValueEncoder(output: self))
            try finish(Value.self, from: start, parts: parts)
        } catch {
            dropParts(from: parts)
            core.pointee.count = start
            throw error
        }
    }

    /// Ends what a value has begun.
    private func finish<Value>(_: Value.Type, from start: Int, parts: Int) throws {
        if core.pointee.parts.count > parts { try insertParts(from: parts) }
        switch core.pointee.state {
        case .nothing: literal(0x7D7B, 2)  // {}
        case .scalar: break
        case .array:
            if !core.pointee.isEmpty, let type = Value.self as? any JSONUnordered.Type {
                sort(from: start + 1, group: type.group)
            }
            put(UInt8(ascii: "]"))
        case .object: put(UInt8(ascii: "}"))
        case .dictionary:
            sort(from: start + 1, group: 1)
            put(UInt8(ascii: "}"))
        case .confused: throw unwritable("the type encodes more than one value at this path")
        }
    }

    /// Says what the present value is; a second time only if it is the same kind of container.
    @inline(__always) func begin(_ state: State) {
        if core.pointee.state == .nothing {
            core.pointee.state = state
            guard state != .scalar else { return }
            core.pointee.depth += 1
            put(UInt8(ascii: state == .array ? "[" : "{"))
        } else if core.pointee.state != state || state == .scalar {
            // A type may write a dictionary's fields beside its own: then all are put in order.
            let isObject = core.pointee.state.isObject && state.isObject
            core.pointee.state = isObject ? .dictionary : .confused
        }
    }

    @inline(never) func unwritable(_ reason: String) -> JSONError {
        .unwritable(path: JSONError.text(of: path), reason: reason)
    }

    // MARK: Parts

    /// A text of its own for what stands here. It can be written while its surroundings are, too.
    func part() -> JSONOutput {
        let part = JSONOutput(core.pointee.options)
        (part.core.pointee.state, part.core.pointee.isEmpty) = (.nothing, true)
        part.core.pointee.depth = core.pointee.depth
        part.core.pointee.outer = (self, core.pointee.count)
        core.pointee.parts.append(Part(place: core.pointee.count, output: part))
        return part
    }

    private func dropParts(from first: Int) {
        for part in core.pointee.parts[first...] { part.output.giveBack() }
        core.pointee.parts.removeSubrange(first...)
    }

    private func insertParts(from first: Int) throws {
        let parts = core.pointee.parts[first...]
        var place = parts.first?.place ?? core.pointee.count
        var rest = Array(written[place...])[...]
        core.pointee.count = place
        for part in parts {
            rest.prefix(part.place - place).withUnsafeBufferPointer(append)
            rest = rest.dropFirst(part.place - place)
            place = part.place
            try part.output.finish(Void.self, from: 0, parts: 0)
            append(part.output.written)
        }
        rest.withUnsafeBufferPointer(append)
        dropParts(from: first)
    }

    // MARK: Order

    /// Brings the fields or elements from `start` on into the order of their texts. So many that
    /// follow each other stay together.
    private func sort(from start: Int, group: Int) {
        let text = Array(written[start...])
        var (pieces, from, commas) = ([ArraySlice<UInt8>](), 0, 0)
        var (depth, isInString, isEscaped) = (0, false, false)
        for (at, byte) in text.enumerated() {
            if isInString {
                isInString = isEscaped || byte != UInt8(ascii: "\"")
                isEscaped = !isEscaped && byte == UInt8(ascii: "\\")
                continue
            }
            switch byte {
            case UInt8(ascii: "\""): isInString = true
            case UInt8(ascii: "["), UInt8(ascii: "{"): depth += 1
            case UInt8(ascii: "]"), UInt8(ascii: "}"): depth -= 1
            case UInt8(ascii: ",") where depth == 0:
                commas += 1
                guard commas % group == 0 else { continue }
                pieces.append(text[from..<at])
                from = at + 1
            default: break
            }
        }
        guard !pieces.isEmpty else { return }
        pieces.append(text[from...])
        // A name's end comes before all that a longer one goes on with.
        let rank = { (byte: UInt8) in byte == UInt8(ascii: "\"") ? 0 : byte }
        pieces.sort { $0.lexicographicallyPrecedes($1) { rank($0) < rank($1) } }
        core.pointee.count = start
        for (index, piece) in pieces.enumerated() {
            if index > 0 { put(UInt8(ascii: ",")) }
            piece.withUnsafeBufferPointer(append)
        }
    }

    // MARK: Path

    /// The way to the value being written. The text so far tells it, so nobody has to keep it.
    var path: [any CodingKey] { path(before: core.pointee.count) }

    private func path(before count: Int) -> [any CodingKey] {
        let outer = core.pointee.outer.map { $0.output.path(before: $0.count) } ?? []
        let text = Array(written.prefix(count))
        var (path, stringStart, isEscaped) = ([JSONStep](), Int?.none, false)
        for (at, byte) in text.enumerated() {
            if let start = stringStart {
                if byte == UInt8(ascii: "\""), !isEscaped {
                    stringStart = nil
                    // The name of a field, not its value: that stands behind a colon.
                    if case .name = path.last, text[start - 2] != UInt8(ascii: ":") {
                        path[path.count - 1] =
                            .name(String(decoding: text[start..<at], as: UTF8.self))
                    }
                }
                isEscaped = !isEscaped && byte == UInt8(ascii: "\\")
                continue
            }
            switch byte {
            case UInt8(ascii: "\""): stringStart = at + 1
            case UInt8(ascii: "["): path.append(.index(0))
            case UInt8(ascii: "{"): path.append(.name(""))
            case UInt8(ascii: "]"), UInt8(ascii: "}"): _ = path.popLast()
            case UInt8(ascii: ","):
                if case .index(let index) = path.last { path[path.count - 1] = .index(index + 1) }
            default: break
            }
        }
        // What ends otherwise has ended its last field or element.
        let isOpen = text.last.map {
            $0 == UInt8(ascii: ":") || $0 == UInt8(ascii: ",") || $0 == UInt8(ascii: "[")
        }
        return outer + (isOpen == true ? path : path.dropLast())
    }
}

/// A collection whose order differs from process to process, although its value is the same.
private protocol JSONUnordered {
    /// How many elements of its text belong together.
    static var group: Int { get }
}
extension Set: JSONUnordered { fileprivate static var group: Int { 1 } }
extension Dictionary: JSONUnordered { fileprivate static var group: Int { 2 } }
