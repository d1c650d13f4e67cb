internal import MillraceConnectors
internal import SparkRuntime

/// The clients for one directory. A bucket's client serves one thread at a time, and keeps its
/// connection for the next user. Only the query's thread calls the pool.
final class StorePool {
    private struct Loan {
        let store: any ManagedFileStore
        weak var user: AnyObject?
    }

    /// The client of the query's thread.
    let shared: any ManagedFileStore
    let directory: FileAddress
    private let open: (FileAddress) throws -> any ManagedFileStore
    private var loans: [Loan] = []

    init(
        _ directory: FileAddress, open: @escaping (FileAddress) throws -> any ManagedFileStore
    ) throws {
        self.directory = directory
        self.open = open
        shared = try open(directory)
    }

    var isRemote: Bool { directory.bucket != nil }

    /// A client that `user` can read files with for as long as it exists.
    func store(for user: AnyObject) throws -> any ManagedFileStore {
        // Reading a local file does not change its store.
        guard isRemote else { return shared }
        if let loan = loans.first(where: { $0.user === user }) { return loan.store }
        let free = loans.firstIndex { $0.user == nil }
        let store = try free.map { loans.remove(at: $0).store } ?? open(directory)
        loans.append(Loan(store: store, user: user))
        return store
    }
}
