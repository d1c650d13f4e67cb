internal import Glibc
internal import MillraceBase
public import MillraceStreams

/// The writer of a `ConsoleSink`.
public final class ConsoleWriter: SinkWriter {
    /// Writes of up to this size to a pipe are atomic, so log lines cannot split a line.
    private static let chunkBytes = 4096

    private let prefix: [UInt8]
    private let descriptor: Int32
    private let context: ConnectorContext
    private var output: [UInt8] = []

    init(label: String?, descriptor: Int32, context: ConnectorContext) {
        prefix = label.map { Array("\($0)> ".utf8) } ?? []
        self.descriptor = descriptor
        self.context = context
    }

    /// Prints the batch.
    public func write(_ batch: SinkBatch) throws {
        output.removeAll(keepingCapacity: true)
        try batch.forEach { record in
            let lineStart = output.count
            output += prefix
            if let key = record.key {
                let isPlainString =
                    key.count > 2 && key[0] == UInt8(ascii: "\"")
                    && !key.contains(UInt8(ascii: "\\"))
                append(isPlainString ? .init(rebasing: key[1..<key.count - 1]) : key)
                output += ": ".utf8
            }
            if let value = record.value { append(value) } else { output += "(deleted)".utf8 }
            output.append(0x0A)
            if output.count > Self.chunkBytes { try flush(lineStart) }
        }
        try flush(output.count)
    }

    /// Appends text with its control characters escaped, so that it cannot control a terminal or
    /// forge a line. Invalid UTF-8 becomes U+FFFD.
    private func append(_ text: UnsafeBufferPointer<UInt8>) {
        if text.allSatisfy({ 0x20..<0x7F ~= $0 }) { return output += text }
        output += String(decoding: text, as: UTF8.self).escapedForDisplay().utf8
    }

    /// Writes and removes the first `count` bytes.
    private func flush(_ count: Int) throws(ConnectorError) {
        var done = 0
        while done < count {
            guard waitForDescriptor(descriptor, toBe: POLLOUT, timeout: .milliseconds(100)) else {
                if context.isCancelled { throw ConnectorError("standard output is blocked") }
                continue
            }
            let chunk = output[done..<min(count, done + Self.chunkBytes)]
            let (written, code) = chunk.withUnsafeBytes {
                (Glibc.write(descriptor, $0.baseAddress, $0.count), errno)
            }
            guard written >= 0 || code == EINTR || code == EAGAIN else {
                throw ConnectorError(
                    "cannot write to standard output: \(errorText(code)); check where it is "
                        + "redirected", needsAction: true)
            }
            done += max(written, 0)
        }
        output.removeFirst(count)
    }
}
