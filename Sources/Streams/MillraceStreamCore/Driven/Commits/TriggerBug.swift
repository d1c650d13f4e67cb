/// A bug that is injected to test the checks of a simulation with triggers.
package enum TriggerBug: String, CaseIterable, Sendable {
    /// A trigger's input is not committed before its sink is called.
    case skipPlan = "triggers.skipPlan"
    /// The local copies get a trigger's changes before its commit.
    case storeEarly = "triggers.storeEarly"
    /// A failed trigger is repeated with the lanes that it has changed.
    case keepLanes = "triggers.keepLanes"
    /// A local copy is continued from a later offset than it has.
    case skipChanges = "triggers.skipChanges"
    /// Blocks do not name their attempt, and go to the receiver's newest one.
    case untaggedBlocks = "triggers.untaggedBlocks"
    /// An executor finds its lanes by its worker's name instead of its run id.
    case ownersByWorker = "triggers.ownersByWorker"
    /// The transaction of a lost attempt stays open, so the next attempt has the same epoch.
    case reuseEpoch = "triggers.reuseEpoch"
    /// The driver commits before the last executor has acknowledged its records.
    case skipAcknowledgement = "triggers.skipAcknowledgement"
    /// An attempt's first trigger is committed as planned before the lanes have loaded.
    case planEarly = "triggers.planEarly"
    /// A sink's files are published before the commit, so a replaced run overwrites them.
    case replaceFiles = "triggers.replaceFiles"
    /// Each process writes the output of its own lanes, to any partition.
    case twoWriters = "triggers.twoWriters"
    /// A run takes its expired transactional id again without looking for a successor.
    case renewExpiredID = "triggers.renewExpiredID"
    /// The attempts of two processes continue after their connection has lost messages.
    case resumeConnection = "triggers.resumeConnection"
    /// The driver commits before the last executor has written its files.
    case skipStored = "triggers.skipStored"
    /// An executor publishes its own file, so a replaced one overwrites that of its successor.
    case executorPublishes = "triggers.executorPublishes"

    /// Whether it has no effect on a query in one process.
    package var needsExecutors: Bool {
        ![.skipPlan, .storeEarly, .keepLanes, .skipChanges, .renewExpiredID].contains(self)
    }
}
