internal import CMillrace
internal import Glibc
internal import MillraceBase
package import Server

/// Runs a program of this machine with given input, and collects its output.
package struct ChildCommand {
    /// How the program ended.
    package struct Outcome: Sendable {
        /// The exit code, or 128 plus the signal.
        package var status: Int32 = 0
        package var hasTimedOut = false
        package var output: [UInt8] = []
        package var errors: [UInt8] = []

        package var outputText: String { String(decoding: output, as: UTF8.self) }
        package var errorText: String { String(decoding: errors, as: UTF8.self) }
    }

    /// The program, which is searched on `PATH`, and its arguments.
    package var words: [String]
    /// The parts of the standard input.
    package var input: [[UInt8]] = []
    /// The program is killed after this time.
    package var timeout: Duration?
    /// Receives each line of the standard output when it is complete.
    package var onLine: (String) -> Void = { _ in }

    package init(_ words: [String]) { self.words = words }

    package func run() throws(CommandError) -> Outcome {
        var ours: [Int32] = []
        var theirs: [Int32] = []
        defer { for end in ours where end >= 0 { close(end) } }
        let process: pid_t
        do {
            defer { for end in theirs { close(end) } }
            for stream in 0..<3 {
                var ends: [Int32] = [-1, -1]
                guard pipe(&ends) == 0 else {
                    throw CommandError("cannot create a pipe: \(errorText(errno))")
                }
                ours.append(ends[stream == 0 ? 1 : 0])
                theirs.append(ends[stream == 0 ? 0 : 1])
                _ = fcntl(ours[stream], F_SETFL, O_NONBLOCK)
            }
            process = try spawn(streams: theirs)
        }
        var outcome = exchange(through: &ours)
        if outcome.hasTimedOut { kill(process, SIGKILL) }
        let status = ProcessStart.wait(for: process) ?? 0
        outcome.status = status & 0x7F == 0 ? status >> 8 & 0xFF : 128 + status & 0x7F
        return outcome
    }

    private func spawn(streams: [Int32]) throws(CommandError) -> pid_t {
        var start = ProcessStart(words, descriptors: zip(0..., streams).map { ($0, .copy($1)) })
        start.closesOthers = true
        guard let process = start.spawn() else {
            throw CommandError("cannot run \(words[0]): \(errorText(errno))")
        }
        return process
    }

    /// Writes the input and reads both outputs until they end. Closed descriptors become -1.
    private func exchange(through ends: inout [Int32]) -> Outcome {
        let deadline = timeout.map { ContinuousClock.now + $0 }
        var outcome = Outcome()
        var pending = input.filter { !$0.isEmpty }.map { $0[...] }
        var block = [UInt8](repeating: 0, count: 1 << 16)
        var lineStart = 0
        while ends[1] >= 0 || ends[2] >= 0 {
            if pending.isEmpty, ends[0] >= 0 {
                close(ends[0])
                ends[0] = -1
            }
            outcome.hasTimedOut = deadline.map { .now >= $0 } ?? false
            if outcome.hasTimedOut { break }
            var events = ends.enumerated().map {
                pollfd(fd: $1, events: Int16($0 == 0 ? POLLOUT : POLLIN), revents: 0)
            }
            guard poll(&events, 3, 200) > 0 else { continue }
            if events[0].revents != 0 {
                let count = pending[0].withUnsafeBytes { write(ends[0], $0.baseAddress, $0.count) }
                if count < 0, errno != EAGAIN, errno != EINTR { pending = [] }
                if count > 0 { pending[0] = pending[0].dropFirst(count) }
                if pending.first?.isEmpty == true { pending.removeFirst() }
            }
            for stream in 1...2 where events[stream].revents != 0 {
                let count = read(ends[stream], &block, block.count)
                if count > 0, stream == 1 { outcome.output += block[..<count] }
                if count > 0, stream == 2 { outcome.errors += block[..<count] }
                if count == 0 || count < 0 && errno != EAGAIN && errno != EINTR {
                    close(ends[stream])
                    ends[stream] = -1
                }
            }
            while let end = outcome.output[lineStart...].firstIndex(of: UInt8(ascii: "\n")) {
                onLine(String(decoding: outcome.output[lineStart..<end], as: UTF8.self))
                lineStart = end + 1
            }
        }
        return outcome
    }
}
