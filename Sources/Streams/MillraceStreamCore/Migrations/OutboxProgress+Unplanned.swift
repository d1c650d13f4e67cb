// Millrace 0.5.0 and earlier wrote to a transactional sink without committing the range first, so
// such a destination can be ahead of their checkpoint after any crash.
extension OutboxProgress {
    /// Counts all that the destination has as planned, if the checkpoint has no `plannedEnd`.
    mutating func migratePlan(stored: Int64) { plannedEnd = plannedEnd ?? stored }
}
