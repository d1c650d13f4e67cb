internal import MillraceStreams
internal import SQLEngine
internal import SQLLanguage

/// Sends the requests of one lane for one pickled function, and divides slow ones among processes.
final class PickleCaller {
    /// The results of a request.
    struct Outcome {
        /// Consecutive, from the first item on.
        var pieces: [(items: Range<Int>, response: [UInt8])] = []
        /// Why the items after `pieces` have no results.
        var failure: (items: Range<Int>, error: PythonFailure)?
    }

    /// A borrowed process and its piece.
    private struct Slot {
        var worker: PythonPool.Worker
        var items: Range<Int>?
    }

    /// A request for groups ends early when its responses have this size.
    private static let responseBytesMax = 16 << 20

    let request = ValueWriter()
    /// Whether an iterator function waits for more input.
    private(set) var isSuspended = false
    private let key: PythonPool.Key
    private let pool: PythonPool
    private let query: PythonQuery
    private let number: UInt32
    private let isCancelled: () -> Bool
    /// Appends the part of a load request that describes the function.
    private let describe: (ValueWriter) -> Void
    private var cost: CallCost
    /// False after a further process has failed to start.
    private var mayGetHelp = true
    /// The process that is in a streamed call.
    private var streaming: PythonPool.Worker?

    init(
        _ key: PythonPool.Key, in pool: PythonPool, query: PythonQuery,
        isCancelled: @escaping () -> Bool, describe: @escaping (ValueWriter) -> Void
    ) {
        self.key = key
        self.pool = pool
        self.query = query
        self.isCancelled = isCancelled
        self.describe = describe
        number = pool.addFunction(key, of: query)
        cost = CallCost(key.function.pickled?.staysInProcess == true ? .never : .items)
    }

    deinit {
        if let streaming {
            streaming.process.kill()
            pool.giveBack(streaming, of: query, wasSetAside: true)
        }
        pool.removeFunction(key, of: query)
    }

    var isStreaming: Bool { streaming != nil }

    // MARK: Requests

    /// Calls the function for `count` rows, Series or groups. It may process only the first groups.
    /// - Parameter body: appends the arguments of some items to `request`.
    func run(
        _ operation: Unicode.Scalar, count: Int, _ body: (Range<Int>) throws -> Void
    ) throws(PythonFailure) -> Outcome {
        var slots = [Slot(worker: try borrowAny())]
        defer { slots.forEach(release) }
        var outcome = Outcome()
        var pending = [0..<count]
        var responseBytes = 0
        // No item from here on is needed.
        var end = count
        func fail(_ items: Range<Int>, _ error: PythonFailure) {
            guard items.lowerBound < end else { return }
            outcome.failure = (items, error)
            end = items.lowerBound
        }
        cost.beginRequest()
        while true {
            pending.removeAll { $0.isEmpty || $0.lowerBound >= end }
            if !pending.isEmpty { addHelp(to: &slots, for: pending.reduce(0) { $0 + $1.count }) }
            let ready = slots.indices.filter { slots[$0].worker.loading == nil }
            let size = cost.pieceSize(of: count, processes: max(ready.count, 1))
            for index in ready where slots[index].items == nil {
                guard let next = pending.first, next.lowerBound < end else { break }
                let items = next.prefix(size)
                pending[0] = items.upperBound..<next.upperBound
                if pending[0].isEmpty { pending.removeFirst() }
                begin(operation)
                do { try body(items) } catch { throw PythonFailure("\(error)") }
                slots[index].items = items
                do { try slots[index].worker.process.post(request) } catch { fail(items, error) }
            }
            guard slots.contains(where: { $0.items?.lowerBound ?? end < end }) else { break }
            let busy = slots.indices.filter {
                slots[$0].worker.loading != nil || slots[$0].items?.lowerBound ?? end < end
            }
            let index = busy[
                try PythonProcess.firstToRespond(busy.map { slots[$0].worker.process })]
            guard let items = slots[index].items else {
                if !continueLoading(&slots[index].worker) { release(slots.remove(at: index)) }
                continue
            }
            do throws(PythonFailure) {
                let (done, response) = try receive(items, in: &slots[index])
                outcome.pieces.append((done, response))
                responseBytes += response.count
                let rest = done.upperBound..<items.upperBound
                if let error = try Self.exception(in: response) { fail(rest, error) }
                pending.append(rest)
                pending.sort { $0.lowerBound < $1.lowerBound }
            } catch { fail(items, error) }
            if key.groups != nil, responseBytes > Self.responseBytesMax, outcome.failure == nil {
                let begun = outcome.pieces.map(\.items) + slots.compactMap(\.items)
                end = begun.map(\.upperBound).max() ?? end
            }
        }
        outcome.pieces.removeAll { $0.items.isEmpty || $0.items.lowerBound >= end }
        outcome.pieces.sort { $0.items.lowerBound < $1.items.lowerBound }
        return outcome
    }

    /// Lets a suspended iterator function run to its end.
    /// - Returns: the response, with its last results.
    func endInput() throws(PythonFailure) -> [UInt8] {
        var worker = try borrowAny()
        defer { pool.giveBack(worker, of: query) }
        worker.suspended.remove(number)
        isSuspended = false
        begin("E")
        return try worker.process.send(request)
    }

    /// Starts or continues a streamed call, which keeps its process until the response `R`.
    /// - Returns: nil if the query has no process for another such call.
    func stream(_ body: () throws -> Void) throws(PythonFailure) -> [UInt8]? {
        let wasStreaming = isStreaming
        var found = streaming.take()
        if found == nil { found = try borrow(for: .stream) }
        guard var worker = found else { return nil }
        defer { if !isStreaming { pool.giveBack(worker, of: query, wasSetAside: wasStreaming) } }
        begin("M")
        do { try body() } catch {
            worker.process.kill()
            throw PythonFailure("\(error)")
        }
        let response = try worker.process.send(request)
        if worker.called.insert(number).inserted { pool.expectStart(for: query, within: .zero) }
        guard response[0] != UInt8(ascii: "R") else { return response }
        if !wasStreaming { pool.setAside(for: query) }
        streaming = worker
        return response
    }

    private func begin(_ operation: Unicode.Scalar) {
        PythonProcess.begin(request, operation)
        request.append(fixed: number)
    }

    /// - Returns: the first items, which have results.
    private func receive(
        _ items: Range<Int>, in slot: inout Slot
    ) throws(PythonFailure) -> (Range<Int>, [UInt8]) {
        slot.items = nil
        if cost.division == .never {
            slot.worker.suspended.insert(number)
            isSuspended = true
        }
        var response = try slot.worker.process.receive()
        let timeBytes = key.function.pickled?.evaluation == .seriesIterator ? 0 : 8
        let time = response.suffix(timeBytes).reversed().reduce(0) { $0 << 8 | UInt64($1) }
        response.removeLast(min(timeBytes, response.count - 1))
        let count = try response.withUnsafeBufferPointer { bytes throws(PythonFailure) in
            var reader = ResponseReader(bytes)
            _ = try reader.take(1)
            return try reader.counts(1).sum
        }
        let hasFailed = response[0] == UInt8(ascii: "X")
        guard hasFailed ? count < items.count : count > 0 && count <= items.count else {
            throw .malformed
        }
        let isFirst = slot.worker.called.insert(number).inserted
        if isFirst { pool.expectStart(for: query, within: .zero) }
        cost.record(items: count, time: Double(bitPattern: time), isFirstCall: isFirst)
        return (items.prefix(count), response)
    }

    /// The exception of the row after the results.
    private static func exception(in response: [UInt8]) throws(PythonFailure) -> PythonFailure? {
        guard response[0] == UInt8(ascii: "X") else { return nil }
        return try response.withUnsafeBufferPointer { bytes throws(PythonFailure) in
            var reader = ResponseReader(bytes)
            _ = try reader.take(5)
            let length = try reader.counts(1).sum
            return PythonFailure(String(decoding: try reader.take(length), as: UTF8.self), .row)
        }
    }

    // MARK: Processes

    private func borrowAny() throws(PythonFailure) -> PythonPool.Worker {
        guard let worker = try borrow(for: isSuspended ? .resume : .request) else {
            preconditionFailure("the pool refuses only streams and help")
        }
        return worker
    }

    /// Borrows a process, and loads the function in it.
    private func borrow(for purpose: PythonPool.Purpose) throws(PythonFailure) -> PythonPool.Worker?
    {
        let found = try pool.borrow(
            for: purpose, function: number, of: query, isCancelled: isCancelled)
        guard var worker = found else { return nil }
        guard worker.loading != nil || !worker.loaded.contains(number) else { return worker }
        pool.expectStart(for: query, within: .seconds(60))
        do throws(PythonFailure) {
            repeat { try load(in: &worker) } while worker.loading != nil
        } catch {
            pool.expectStart(for: query, within: .zero)
            pool.giveBack(worker, of: query)
            throw error
        }
        pool.expectStart(for: query, within: .seconds(CallCost.warmUp))
        return worker
    }

    /// Waits for the process's last load request, and sends this function's if it is missing.
    private func load(in worker: inout PythonPool.Worker) throws(PythonFailure) {
        if let loading = worker.loading.take() {
            do throws(PythonFailure) {
                _ = try worker.process.receive()
                worker.loaded.insert(loading)
            } catch {
                if loading == number || worker.process.exitFailure != nil { throw error }
            }
        }
        guard !worker.loaded.contains(number) else { return }
        let unused = pool.unusedFunctions(of: worker)
        // The function can be large, so this buffer is not kept.
        let request = ValueWriter()
        PythonProcess.begin(request, "L")
        request.append(fixed: number)
        request.append(.list(unused.map { .integer(Int64($0)) }))
        describe(request)
        worker.loaded.subtract(unused)
        worker.called.subtract(unused)
        try worker.process.post(request)
        worker.loading = number
    }

    /// Borrows further processes. They load the function while the others work.
    private func addHelp(to slots: inout [Slot], for items: Int) {
        while mayGetHelp, slots.count < min(query.processLimit, items),
            cost.wantsHelp(with: items, processes: slots.count)
        {
            let mayStart = cost.isWorthStart(for: items, processes: slots.count)
            do throws(PythonFailure) {
                let found = try pool.borrow(
                    for: .help(mayStart: mayStart), function: number, of: query,
                    isCancelled: isCancelled)
                guard var worker = found else { return }
                let isUsable = worker.loading != nil || continueLoading(&worker)
                if isUsable {
                    slots.append(Slot(worker: worker))
                } else {
                    release(Slot(worker: worker))
                }
            } catch { mayGetHelp = false }
        }
    }

    /// - Returns: false if a further process has failed. The request continues without it.
    private func continueLoading(_ worker: inout PythonPool.Worker) -> Bool {
        do { try load(in: &worker) } catch {
            mayGetHelp = false
            return false
        }
        return true
    }

    /// Gives a process back, after ending a piece whose results are not needed.
    private func release(_ slot: Slot) {
        let worker = slot.worker
        let process = slot.worker.process
        if slot.items != nil, !worker.suspended.isEmpty, process.exitFailure == nil {
            // The suspended functions would report a kill instead of this lane's earlier failure.
            _ = try? process.receive()
        } else if slot.items != nil || worker.loading != nil && isCancelled() {
            process.kill()
        }
        pool.giveBack(worker, of: query)
    }
}
