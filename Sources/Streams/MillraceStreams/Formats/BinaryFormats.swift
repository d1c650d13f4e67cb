/// Why bytes are not in the expected format.
@usableFromInline
struct FormatError: Error, CustomStringConvertible {
    @usableFromInline let description: String
    @usableFromInline init(_ description: String) { self.description = description }
}

extension Format {
    /// Decodes one value, for example a part of a record in a `custom` format.
    @inlinable
    public func decode(_ bytes: some Collection<UInt8>) throws -> Element {
        try checkStandalone()
        return try Array(bytes).withUnsafeBufferPointer {
            try Self.element(from: $0, by: decoder())
        }
    }

    /// Encodes one value.
    @inlinable
    public func encode(_ element: Element) throws -> [UInt8] {
        try checkStandalone()
        var bytes: [UInt8] = []
        try writer()(element) { bytes = Array($0) }
        return bytes
    }

    @usableFromInline
    func checkStandalone() throws {
        guard laneDecoder != nil else { return }
        throw FormatError("this format needs the job's registry; pass it to a source or a sink")
    }

    @inlinable
    package static func element(
        from bytes: UnsafeBufferPointer<UInt8>, by read: Read<Element>
    ) throws -> Element {
        var result: Element?
        try read(bytes) { result = .some($0) }
        guard let result else { throw FormatError("the format returned no element") }
        return result
    }
}

extension Format where Element == Int {
    /// Eight bytes, most significant first: the format of `Int` keys and of Kafka's
    /// `LongSerializer`.
    @inlinable public static var bigEndian: Format<Int> {
        custom(
            read: { bytes in
                guard bytes.count == 8 else {
                    throw FormatError("expected an integer of 8 bytes, not \(bytes.count) bytes")
                }
                return Int(bigEndian: UnsafeRawBufferPointer(bytes).loadUnaligned(as: Int.self))
            }, write: { withUnsafeBytes(of: $0.bigEndian) { Array($0) } })
    }
}

extension Format where Element: SendableMetatype {
    /// Values with the Schema Registry prefix: a zero byte and a 4-byte schema ID.
    ///
    /// The registry is not contacted, and values are not validated against the schema.
    /// - Parameters:
    ///   - payload: the format of the bytes after the prefix.
    ///   - id: the schema ID to write. Reading accepts any ID.
    @inlinable
    public static func schemaRegistry(_ payload: Format<Element>, id: Int32? = nil) -> Format {
        guard payload.laneDecoder == nil else { return payload }
        let problem = "writing the format .schemaRegistry requires a schema ID; pass id:"
        let decoder: @Sendable () -> Read<Element> = {
            let read = payload.decoder()
            return { bytes, body in
                guard bytes.count >= 5, bytes[0] == 0 else {
                    throw FormatError(
                        "the value has no Schema Registry prefix (a zero byte and a schema ID)")
                }
                try read(UnsafeBufferPointer(rebasing: bytes[5...]), body)
            }
        }
        var format = Format(
            reader: { wiring, node, output in
                let read = decoder()
                return { records in
                    records.forEach { value, time in
                        do { try read(value) { output(&$0, time) } } catch {
                            wiring.reject(node, error)
                        }
                    }
                }
            },
            writer: {
                let write = payload.writer()
                var buffer: [UInt8] = [0] + withUnsafeBytes(of: (id ?? 0).bigEndian) { Array($0) }
                return { element, body in
                    guard id != nil else { throw FormatError(problem) }
                    buffer.removeLast(buffer.count - 5)
                    try write(element) { buffer += $0 }
                    buffer.withUnsafeBufferPointer(body)
                }
            }, decoder: decoder)
        format.readWarning = payload.readWarning
        format.writeProblem = id == nil ? problem : payload.writeProblem
        return format
    }
}
