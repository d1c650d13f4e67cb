public import MillraceBase

/// A stream of elements: a small value that names the operator which makes them. What is said of it
/// becomes part of the job's plan; nothing runs yet.
@dynamicMemberLookup
public struct DataStream<Element: ~Escapable> {
    @usableFromInline package let job: Job
    @usableFromInline package let node: Int
    @inlinable
    package init(job: Job, node: Int) { (self.job, self.node) = (job, node) }
}

extension DataStream where Element: ~Escapable {
    /// Adds an operator that is one function from what it receives to what it hands on.
    @inlinable
    package func then<Output: ~Escapable>(
        _ kind: String, _ details: String = "", role: Node.Role = .plain,
        _ make: @escaping @Sendable (Wiring, Int, @escaping Receive<Output>) -> Receive<Element>
    ) -> DataStream<Output> {
        let (input, id) = (node, job.nextID)
        job.add(kind, details, inputs: [input], role: role) { wiring in
            wiring.listen(to: input, make(wiring, id, wiring.output(of: id)))
        }
        return DataStream<Output>(job: job, node: id)
    }

    /// What the function makes of each element.
    @inlinable
    public func map<Output>(
        _ transform: @escaping @Sendable (Element) throws -> Output
    ) -> DataStream<Output> {
        then("map") { wiring, id, output in
            let made = wiring.counter(id)
            return { element, time in
                do {
                    var result = try transform(element)
                    made.pointee += 1
                    output(&result, time)
                } catch { wiring.reject(id, error) }
            }
        }
    }

    /// The elements for which the function says true.
    @inlinable
    public func filter(
        _ isIncluded: @escaping @Sendable (Element) throws -> Bool
    ) -> DataStream<Element> {
        then("filter") { wiring, id, output in
            let made = wiring.counter(id)
            return { element, time in
                do {
                    guard try isIncluded(element) else { return }
                    made.pointee += 1
                    output(&element, time)
                } catch { wiring.reject(id, error) }
            }
        }
    }

    /// All that the function makes of each element, one after the other.
    @inlinable
    public func flatMap<Outputs: Sequence>(
        _ transform: @escaping @Sendable (Element) throws -> Outputs
    ) -> DataStream<Outputs.Element> {
        then("flatMap") { wiring, id, output in
            let made = wiring.counter(id)
            return { element, time in
                do {
                    for item in try transform(element) {
                        var item = item
                        made.pointee += 1
                        output(&item, time)
                    }
                } catch { wiring.reject(id, error) }
            }
        }
    }

    /// The same elements; the function sees each on its way. It may see one again after a failure.
    @inlinable
    public func peek(_ look: @escaping @Sendable (Element) -> Void) -> DataStream<Element> {
        then("peek") { wiring, id, output in
            let made = wiring.counter(id)
            return { element, time in
                look(element)
                made.pointee += 1
                output(&element, time)
            }
        }
    }

    /// Splits the stream in two. The condition is evaluated once for each element.
    @inlinable
    public func branch(
        _ condition: @escaping @Sendable (Element) -> Bool
    ) -> (matching: DataStream<Element>, others: DataStream<Element>) {
        let (input, matching) = (node, job.nextID)
        let others = matching + 1
        job.add("branch", "matching", inputs: [input]) { wiring in
            let toMatching: Receive<Element> = wiring.output(of: matching)
            let toOthers: Receive<Element> = wiring.output(of: others)
            let (matched, unmatched) = (wiring.counter(matching), wiring.counter(others))
            wiring.listen(to: input) { (element: inout Element, time: Timestamp) in
                if condition(element) {
                    matched.pointee += 1
                    toMatching(&element, time)
                } else {
                    unmatched.pointee += 1
                    toOthers(&element, time)
                }
            }
        }
        // The first node emits the elements of both.
        job.add("branch", "others", inputs: [input]) { _ in }
        return (DataStream(job: job, node: matching), DataStream(job: job, node: others))
    }

    /// The elements of both streams.
    @inlinable
    public func union(_ other: DataStream<Element>) -> DataStream<Element> {
        let (inputs, id) = ([node, other.node], job.nextID)
        job.add("union", inputs: inputs) { wiring in
            let made = wiring.counter(id)
            for input in inputs {
                let output: Receive<Element> = wiring.output(of: id)
                wiring.listen(to: input) { (element: inout Element, time: Timestamp) in
                    made.pointee += 1
                    output(&element, time)
                }
            }
        }
        return DataStream(job: job, node: id)
    }

    /// Takes each element's time from the element. Without it the time of its record counts.
    /// - Parameters:
    ///   - outOfOrderness: how far behind the latest of its partition an element may be and still
    ///     be on time.
    ///   - aheadOfRecord: how far an element's time may be ahead of its record's. What is further
    ///     ahead is a bad record: it would close all windows before it. With nil, an element
    ///     that is over an hour ahead is processed, but does not move the watermark while other
    ///     elements arrive.
    @inlinable
    public func eventTime(
        _ time: @escaping @Sendable (Element) -> Timestamp, outOfOrderness: Duration = .zero,
        aheadOfRecord: Duration? = nil
    ) -> DataStream<Element> {
        let disorder = max(outOfOrderness.wholeMilliseconds, 0)
        let ahead = aheadOfRecord.map { max($0.wholeMilliseconds, 0) }
        return then("eventTime", "outOfOrderness=\(disorder)ms", role: .eventTime) {
            wiring, id, output in
            let (marks, now, partition) = (wiring.clock(id), wiring.now, wiring.partition)
            let made = wiring.counter(id)
            let check = wiring.cell(EventTimeCheck(allowedAhead: ahead))
            let (future, endBatch) = wiring.futureTimes(id)
            wiring.onFlush(id, endBatch)
            return { element, recordTime in
                let time = time(element)
                var isAhead = false
                if !check.pointee.isUsual(time, record: recordTime) {
                    let verdict = check.pointee.examine(time, record: recordTime, wiring, node: id)
                    guard verdict != .rejected else { return }
                    isAhead = verdict == .ahead
                }
                let mark = marks + partition.pointee
                let outer = now.pointee
                now.pointee = mark.pointee
                made.pointee += 1
                output(&element, time)
                now.pointee = outer
                let reached = time.rawValue - disorder
                if isAhead {
                    mark.pointee = future[partition.pointee].advance(
                        to: reached, from: mark.pointee, record: recordTime.rawValue)
                } else {
                    future[partition.pointee].hasUsualTime = true
                    if reached > mark.pointee { mark.pointee = reached }
                }
            }
        }
    }

    /// Writes each element, in the transaction that consumes its input.
    @inlinable
    public func to(_ sink: Sink<Element>) {
        if let panel = sink.panel { return panel.add(to: self) }
        let (input, emitter) = (node, sink.emitter)
        sink.add(to: job, input: input, types: "\(Element.self)") { wiring, writer in
            let emit = emitter(writer)
            wiring.listen(to: input) { (element: inout Element, time: Timestamp) in
                emit(element, nil, time)
            }
        }
    }
}

extension DataStream where Element == Text {
    /// The parts between separators, without the empty ones.
    /// - Parameter separator: an ASCII character.
    @inlinable
    public func split(separator: Unicode.Scalar) -> DataStream<Text> {
        if !separator.isASCII {
            job.refuse("split(separator:) requires an ASCII character, not '\(separator)'")
        }
        let byte = UInt8(truncatingIfNeeded: separator.value)
        return then("split") { wiring, id, output in
            if let counting = wiring.countingSplitter(id, separator: byte) { return counting }
            let made = wiring.counter(id)
            return { text, time in
                var start = text.base
                let end = start + text.count
                while start < end {
                    var stop = start
                    while stop < end, stop.pointee != byte { stop += 1 }
                    if stop > start {
                        var part = Text(unsafe: start, stop - start)
                        made.pointee += 1
                        output(&part, time)
                    }
                    start = stop + 1
                }
            }
        }
    }
}

extension DataStream where Element == String {
    /// The parts between separators, without the empty ones.
    @inlinable
    public func split(separator: Character) -> DataStream<String> {
        flatMap { $0.split(separator: separator).lazy.map { String($0) } }
    }
}
