/// A rule that is broken on purpose, to prove that the simulator notices. Nil in production.
package enum Mutation: String, CaseIterable, Sendable {
    // Elections
    /// Rule 1: answers leave before the vote is on disk.
    case tellsVoteBeforeSaved
    /// A second candidate gets a vote in the same epoch.
    case votesTwice
    /// The candidate's log is not looked at.
    case votesForShorterLog
    /// Rule 9: a vote of an earlier epoch counts in this one.
    case countsOldVotes
    /// Rule 5: pre-vote is granted while the leader is heard.
    case preVotesWhileHeard
    /// No pre-vote: who does not hear the leader stands at once.
    case standsWithoutPreVote
    /// Rule 17: a vote asked of a lost directory is given by its successor.
    case votesForLostDirectory
    // Commit
    /// Rule 2: entries of earlier epochs count by number alone.
    case commitsEarlierEpochs
    /// Rule 3: the leader counts what it has not synced.
    case countsUnsyncedOfLeader
    /// Rule 3: a follower asks from an end that is not synced.
    case fetchesFromUnsyncedEnd
    /// Rule 10: the high watermark is what the voters have now, also if that is less.
    case highWatermarkGoesBack
    /// A high watermark is taken from an answer that found the logs apart.
    case highWatermarkOfDivergingAnswer
    /// Rule 6: nobody is told of a term's end: the next one's records complete its appends.
    case completesByOffsetAlone
    // Terms
    /// Rule 4: a leader that no majority asks goes on.
    case staysWithoutMajority
    /// Rule 4: a leader whose disk hangs goes on.
    case staysWithHangingDisk
    /// Rule 9: a fetch of another epoch is served, and counted.
    case servesOtherEpochs
    // The log
    /// Rule 8: a new leader's follower cuts its log at its high watermark.
    case cutsToHighWatermark
    /// Rule 8: the leader does not compare epochs before it serves.
    case servesDivergedLogs
    // Voters
    /// Rule 7: a second change before the first is committed.
    case changesVotersTogether
    /// Rule 7: a change before an entry of the own epoch is committed.
    case changesVotersEarly
    /// A VotersRecord counts from its commit, not from its append.
    case appliesVotersWhenCommitted
    /// Who is removed by a record that is not committed stands no more.
    case removedNeverStands
    /// A replaced disk leaves no vacancy, as if an operator had removed the voter.
    case forgetsVacancies
}
