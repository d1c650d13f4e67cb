internal import Glibc
internal import MillraceBase

/// A hidden local directory that is filled, and then replaces its neighbor in one step.
package struct StagingDirectory {
    package let path: String
    private let target: String
    private let parent: LocalFileStore

    /// Creates the directory, and removes those that killed writers left behind a day ago.
    /// Nil if it cannot be created.
    /// - Parameter target: An absolute path, not of a symbolic link. It need not exist.
    package init?(replacing target: String) {
        let names = target.pathNames
        guard let name = names.last else { return nil }
        self.target = target
        parent = LocalFileStore(root: "/" + names.dropLast().joined(separator: "/"))
        let prefix = ".\(name).millrace-"
        path = parent.fullPath(prefix + String(UInt64.random(in: 0 ... .max), radix: 16))
        guard (try? LocalFileStore(root: path).create()) != nil else { return nil }
        for other in SystemFiles.names(in: parent.root) ?? [] where other.hasPrefix(prefix) {
            let other = parent.fullPath(other)
            var status = stat()
            if other != path, lstat(other, &status) == 0, time(nil) - status.st_mtim.tv_sec > 86_400
            {
                SystemFiles.remove(other)
            }
        }
    }

    /// Gives the directory the target's name. `path` then has the target's old files.
    /// - Returns: false if that is not possible, as at a mount point.
    package func publish() -> Bool {
        var status = stat()
        let isMoved =
            stat(target, &status) != 0 ? rename(path, target) == 0 : Self.exchange(path, target)
        SystemFiles.sync(directory: parent.root)
        return isMoved
    }

    package func remove() { SystemFiles.remove(path) }

    /// `renameat2` with `RENAME_EXCHANGE`, which the Glibc module does not declare.
    private static func exchange(_ first: String, _ second: String) -> Bool {
        typealias Rename =
            @convention(c) (
                Int32, UnsafePointer<CChar>, Int32, UnsafePointer<CChar>, UInt32
            ) -> Int32
        guard let symbol = dlsym(nil, "renameat2") else { return false }
        return unsafeBitCast(symbol, to: Rename.self)(AT_FDCWD, first, AT_FDCWD, second, 2) == 0
    }
}
