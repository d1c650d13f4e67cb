extension Duration {
    /// Whole milliseconds.
    package var milliseconds: Int64 {
        components.seconds * 1000 + components.attoseconds / 1_000_000_000_000_000
    }

    /// Whole microseconds; none if negative.
    package var microseconds: UInt64 {
        UInt64(
            clamping: components.seconds * 1_000_000 + components.attoseconds / 1_000_000_000_000)
    }
}
