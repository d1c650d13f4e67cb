internal import Glibc

/// The directories that a listing has yet to read.
///
/// Links come last, and one to a directory that was listed is skipped, so that an alias such as
/// `latest` repeats no file. A link with the name of a partition is skipped only in a cycle.
struct DirectoryWalk {
    /// A directory's device and inode.
    struct Identity: Hashable {
        private let device: dev_t
        private let inode: ino_t

        init(_ status: stat) {
            device = status.st_dev
            inode = status.st_ino
        }
    }

    /// A directory below the store's root.
    struct Directory {
        /// Its relative path with a final slash; empty for the root.
        var prefix = ""
        /// Its own identity, after those of its parents.
        fileprivate var chain: [Identity] = []
        /// Whether its path has a link that is not a partition.
        fileprivate var isAlias = false
    }

    private var directories: [Directory]
    private var links: [Directory] = []
    /// The links that were found since `links` was filled.
    private var newLinks: [Directory] = []
    private var listed: Set<Identity> = []

    init(root: String) {
        var status = stat()
        directories = [Directory(chain: stat(root, &status) == 0 ? [Identity(status)] : [])]
    }

    mutating func add(_ path: String, _ status: stat, isLink: Bool, in parent: Directory) {
        guard !parent.chain.contains(Identity(status)) || !isLink else { return }

        let isAlias = isLink && !path.dropFirst(parent.prefix.count).contains("=")
        let directory = Directory(
            prefix: path + "/", chain: parent.chain + [Identity(status)],
            isAlias: parent.isAlias || isAlias)
        if isLink { newLinks.append(directory) } else { directories.append(directory) }
    }

    mutating func next() -> Directory? {
        while let directory = directories.popLast() ?? nextLink() {
            let isNew = directory.chain.last.map { listed.insert($0).inserted } ?? true
            if isNew || !directory.isAlias { return directory }
        }
        return nil
    }

    /// The order decides which of two links gives a file its path, so it must not vary.
    private mutating func nextLink() -> Directory? {
        if links.isEmpty {
            links = newLinks.sorted { $0.prefix > $1.prefix }
            newLinks = []
        }
        return links.popLast()
    }
}
