internal import Glibc
internal import MillraceBase

/// Removes the copies of jobs and checkpoints that no longer run on this host.
package enum AbandonedCopies {
    /// Far above the age at which a copy is rebuilt with the default `delete.retention.ms`.
    package static let ageMaxSeconds = 7 * 24 * 3600

    /// Removes the unlocked copies in `ROOT/*.state` that were not written for `ageMaxSeconds`.
    /// Other files stay. What cannot be removed is left to the next call.
    package static func remove(under root: String, now: Int) {
        func isOld(_ path: String) -> Bool {
            var status = stat()
            return lstat(path, &status) == 0 && now - status.st_mtim.tv_sec > ageMaxSeconds
        }
        for job in SystemFiles.names(in: root) ?? [] where job.hasSuffix(".state") {
            let directory = "\(root)/\(job)"
            for name in SystemFiles.names(in: directory) ?? []
            where name.hasPrefix("lane-") && name.hasSuffix(".lock") {
                let lockFile = "\(directory)/\(name)"
                guard isOld(lockFile),
                    let slot = try? CopySlot.lock(String(lockFile.dropLast(".lock".count))),
                    isOld(lockFile)
                else { continue }
                if (try? slot.erase()) != nil { unlink(lockFile) }
                slot.unlock()
            }
            // A directory that has just become empty stays, because a lane may be waiting in it.
            if isOld(directory) { rmdir(directory) }
        }
    }
}
