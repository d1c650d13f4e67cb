public import MillraceBase

/// How the values of a topic's records become elements, and back.
public struct Format<Element: ~Escapable>: Sendable {
    /// Makes the loop over a batch; in the job's module, where `Element` is known.
    @usableFromInline
    package let reader:
        @Sendable (Wiring, Int, @escaping Receive<Element>) -> (borrowing Records) -> Void
    /// Makes a function that hands an element's bytes to `body`.
    @usableFromInline package let writer: @Sendable () -> Write<Element>
    /// Creates a function that decodes a single key or value.
    @usableFromInline package let decoder: @Sendable () -> Read<Element>
    /// A warning for a job that reads this format.
    @usableFromInline package var readWarning: @Sendable () -> String? = { nil }
    /// Why this format cannot be written.
    @usableFromInline package var writeProblem: String?
    /// Replace `decoder` and `writer` in a lane, for a format that needs a schema registry.
    @usableFromInline
    package var laneDecoder: (@Sendable (Wiring, _ topic: String, _ isKey: Bool) -> Read<Element>)?
    @usableFromInline
    package var laneWriter: (@Sendable (TopicWriter, _ isKey: Bool) -> Write<Element>)?

    @inlinable
    package init(
        reader:
            @escaping @Sendable (Wiring, Int, @escaping Receive<Element>) -> (borrowing Records) ->
            Void,
        writer: @escaping @Sendable () -> Write<Element>,
        decoder: @escaping @Sendable () -> Read<Element>
    ) { (self.reader, self.writer, self.decoder) = (reader, writer, decoder) }
}

/// Decodes bytes and passes the element to a function.
public typealias Read<Element: ~Escapable> = (
    UnsafeBufferPointer<UInt8>, (inout Element) -> Void
) throws -> Void

/// Hands an element's bytes to a function.
public typealias Write<Element: ~Escapable> = (
    Element, (UnsafeBufferPointer<UInt8>) -> Void
) throws -> Void

extension Format where Element == Text {
    /// UTF-8 text, borrowed from the batch: nothing is copied.
    @inlinable public static var text: Format<Text> {
        Format(
            reader: { _, _, output in
                { records in
                    records.forEach { value, time in
                        var text = Text(unsafe: value.baseAddress ?? emptyBytes, value.count)
                        output(&text, time)
                    }
                }
            },
            writer: {
                { text, body in body(UnsafeBufferPointer(start: text.base, count: text.count)) }
            },
            decoder: {
                { value, body in
                    var text = Text(unsafe: value.baseAddress ?? emptyBytes, value.count)
                    body(&text)
                }
            })
    }
}

extension Format where Element == String {
    /// UTF-8 text as strings that may be kept. What is no UTF-8 is repaired.
    @inlinable public static var string: Format<String> {
        Format(
            reader: { _, _, output in
                { records in
                    records.forEach { value, time in
                        var text = String(decoding: value, as: UTF8.self)
                        output(&text, time)
                    }
                }
            },
            writer: {
                { text, body in
                    var text = text
                    text.withUTF8(body)
                }
            },
            decoder: {
                { value, body in
                    var text = String(decoding: value, as: UTF8.self)
                    body(&text)
                }
            })
    }
}

extension Format where Element == [UInt8] {
    /// Values as they are.
    @inlinable public static var bytes: Format<[UInt8]> {
        Format(
            reader: { _, _, output in
                { records in
                    records.forEach { value, time in
                        var bytes = Array(value)
                        output(&bytes, time)
                    }
                }
            },
            writer: { { bytes, body in bytes.withUnsafeBufferPointer(body) } },
            decoder: {
                { value, body in
                    var bytes = Array(value)
                    body(&bytes)
                }
            })
    }
}

extension Format where Element: Codable & SendableMetatype {
    /// One JSON value per record.
    @inlinable public static var json: Format<Element> { json(Element.self) }

    /// One JSON value per record.
    /// - Parameters:
    ///   - timestamps: the unit of `Timestamp` fields.
    ///   - dates: the unit of `Date` fields. Nil is `.secondsSince2001`, with a warning if the job
    ///     reads such a field.
    ///   - nonFinite: how NaN and infinities are written.
    @inlinable
    public static func json(
        _: Element.Type = Element.self, timestamps: TimestampFormat = .milliseconds,
        dates: DateFormat? = nil, nonFinite: NonFiniteFormat = .reject
    ) -> Format<Element> {
        let options = JSONOptions(
            timestamps: timestamps, dates: dates ?? .secondsSince2001, nonFinite: nonFinite)
        var format = Format(
            reader: { wiring, node, output in
                let reader = JSONReader(options)
                return { records in
                    records.forEach { value, time in
                        do {
                            var element = try reader.read(Element.self, from: value)
                            output(&element, time)
                        } catch { wiring.reject(node, error) }
                    }
                }
            },
            writer: {
                let writer = JSONWriter(options)
                return { element, body in
                    writer.reset()
                    try writer.encode(element)
                    writer.withBytes(body)
                }
            },
            decoder: {
                let reader = JSONReader(options)
                return { value, body in
                    var element = try reader.read(Element.self, from: value)
                    body(&element)
                }
            })
        format.readWarning = {
            guard dates == nil, containsDate(Element.self) else { return nil }
            return "\(Element.self) has a Date, which reads numbers as seconds since 2001; for "
                + "Unix time use .json(dates: .unixSeconds) or .unixMilliseconds, or confirm "
                + "with .secondsSince2001"
        }
        return format
    }
}

extension Format where Element: SendableMetatype {
    /// A format of one's own. What `read` throws makes the record a bad one.
    @inlinable
    public static func custom(
        read: @escaping @Sendable (UnsafeBufferPointer<UInt8>) throws -> Element,
        write: @escaping @Sendable (Element) throws -> [UInt8]
    ) -> Format<Element> {
        Format(
            reader: { wiring, node, output in
                { records in
                    records.forEach { value, time in
                        do {
                            var element = try read(value)
                            output(&element, time)
                        } catch { wiring.reject(node, error) }
                    }
                }
            },
            writer: { { element, body in try write(element).withUnsafeBufferPointer(body) } },
            decoder: {
                { value, body in
                    var element = try read(value)
                    body(&element)
                }
            })
    }
}
