extension JobPool {
    /// Stores a job's executable in a directory, in a file that is named after its hash.
    package func download(_ record: JobRecord, into directory: String) async -> PoolError? {
        var index = PieceIndex()
        return await ExecutableFolder(path: directory).fetch(record, client, index: &index)
    }
}
