/// An invalid parameter, value or encoding of a sketch.
public struct SketchError: Error, Hashable, CustomStringConvertible {
    /// The problem and the valid values.
    public let description: String

    @usableFromInline init(_ description: String) { self.description = description }
}

extension Decoder {
    func invalidSketch(_ type: String, _ problem: String) -> DecodingError {
        .dataCorrupted(
            .init(codingPath: codingPath, debugDescription: "invalid \(type): \(problem)"))
    }
}

extension Int {
    /// Adds a non-negative count. Decoded sketches can hold any count, so the sum must not trap.
    @inlinable
    mutating func addSaturating(_ count: Int) {
        let (sum, overflow) = addingReportingOverflow(count)
        self = overflow ? .max : sum
    }
}
