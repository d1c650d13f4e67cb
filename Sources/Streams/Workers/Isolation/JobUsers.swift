internal import Glibc
internal import MillraceBase
internal import MillraceNet
internal import Synchronization

/// Gives each job its own Unix user id, so that it cannot read or signal another job.
///
/// An id follows from the job's name, so it is normally the same on all workers. It is not given
/// to a second job while the worker runs, because a process can outlive its job.
final class JobUsers: Sendable {
    /// Has the name and the group that all jobs share.
    let account: JobUser
    private let range: Range<UInt32>
    private let assigned: Mutex<[String: UInt32]>

    /// - Parameter directory: The worker's. The owners of its state directories keep their ids.
    init(account: JobUser, directory: String) {
        let range = OwnerCheck.ofProcess?.jobUsers ?? JobUserIDs.range(for: directory)
        var known: [String: UInt32] = [:]
        for job in SystemFiles.names(in: "\(directory)/state") ?? [] {
            var status = stat()
            guard lstat("\(directory)/state/\(job)", &status) == 0, range.contains(status.st_uid),
                !known.values.contains(status.st_uid)
            else { continue }
            known[job] = status.st_uid
        }
        self.account = account
        self.range = range
        assigned = Mutex(known)
    }

    func user(of job: String) throws(PoolError) -> JobUser {
        let id = assigned.withLock { assigned in
            if let known = assigned[job] { return Optional(known) }
            let used = Set(assigned.values)
            let count = UInt32(range.count)
            let start = JobUserIDs.number(for: job) % max(count, 1)
            assigned[job] = (0..<count).lazy.map { self.range.lowerBound + (start + $0) % count }
                .first { !used.contains($0) && getpwuid($0) == nil }
            return assigned[job]
        }
        guard let id else {
            throw PoolError("all \(range.count) user ids for jobs are in use: restart the worker")
        }
        var user = account
        user.user = id
        return user
    }
}
