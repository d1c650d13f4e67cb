internal import Glibc
internal import MillraceStreams

/// Checks and creates what a source needs on the server, over an ordinary connection.
struct ReplicationSetup {
    struct Slot {
        let confirmed: UInt64
        let isInvalidated: Bool
        let isActive: Bool
        let retainedBytes: Int
    }

    let source: PostgresSource
    let connection: PostgresConnection

    /// `rowfilter` and `prattrs` exist from PostgreSQL 15 on.
    private static let publicationQuery = """
        SELECT concat_ws(' ', $2::oid, p.oid, r.oid),
            pubinsert AND pubupdate AND pubdelete AND pubtruncate
                AND to_jsonb(t) ->> 'rowfilter' IS NULL AND to_jsonb(r) ->> 'prattrs' IS NULL
        FROM pg_publication p JOIN pg_publication_tables t USING (pubname)
        JOIN pg_namespace n ON nspname = schemaname
        JOIN pg_class c ON c.oid = $2::oid AND relname = tablename AND relnamespace = n.oid
        LEFT JOIN pg_publication_rel r ON prpubid = p.oid AND prrelid = c.oid WHERE pubname = $1
        """

    /// - Returns: the end of the WAL.
    func checkServer() throws -> UInt64 {
        func holds(_ condition: String) throws -> Bool {
            try connection.texts("SELECT \(condition)") == [["t"]]
        }
        guard try holds("current_setting('server_version_num')::int >= 130000"),
            try holds("NOT pg_is_in_recovery()")
        else {
            throw ConnectorError.refusal(
                "\(source.address) must be a primary server with PostgreSQL 13 or later")
        }
        guard try holds("current_setting('wal_level') = 'logical'") else {
            throw ConnectorError.refusal(
                "\(source.address) does not log row changes; run ALTER SYSTEM SET wal_level = "
                    + "logical, and restart the server")
        }
        return try number("pg_current_wal_flush_lsn() - '0/0'")
    }

    func number(_ expression: String) throws -> UInt64 {
        try connection.texts("SELECT \(expression)").first.flatMap { UInt64($0[0]) } ?? 0
    }

    // MARK: The publication

    func publication(of table: CapturedTable) -> String {
        source.publication ?? table.defaultPublication
    }

    /// Identifies the table and its membership in the publication; nil if it is not published.
    func origin(of table: CapturedTable) throws -> String? {
        let name = publication(of: table)
        let row = try connection.texts(Self.publicationQuery, name, "\(table.id)").first
        guard row?[1] != "f" else {
            throw ConnectorError.refusal(
                "the publication '\(name)' omits operations, rows or columns of \(table.name); "
                    + "name another one with `publication:`")
        }
        return row?[0]
    }

    /// A publication that the user has named may have other readers, so it is never altered.
    /// - Returns: the origin.
    func publish(_ table: CapturedTable) throws -> String {
        if let origin = try origin(of: table) { return origin }
        let name = publication(of: table)
        let exists = try !connection.texts("SELECT FROM pg_publication WHERE pubname = $1", name)
            .isEmpty
        let (quoted, option) = (TableLayout.quoted(name), "(publish_via_partition_root = true)")
        let statement =
            exists
            ? "ALTER PUBLICATION \(quoted) ADD TABLE ONLY \(table.name)"
            : "CREATE PUBLICATION \(quoted) FOR TABLE ONLY \(table.name) WITH \(option)"
        do {
            if !exists || source.publication == nil { try connection.execute(statement) }
        } catch let error as PostgresError where ["42501", "42710", "23505"].contains(error.state) {
            // The user lacks the right, or another reader has just done the same.
        }
        if let origin = try origin(of: table) { return origin }
        throw ConnectorError.refusal(
            "table \(table.name) is not published; as its owner or a superuser, run: \(statement)"
                + (exists && table.isPartitioned
                    ? "; ALTER PUBLICATION \(quoted) SET \(option)" : ""))
    }

    // MARK: The slot

    func slot() throws -> Slot? {
        let query = """
            SELECT confirmed_flush_lsn - '0/0', wal_status, active,
                pg_current_wal_lsn() - restart_lsn
            FROM pg_replication_slots WHERE slot_name = $1
            """
        return try connection.texts(query, source.slot).first.map {
            Slot(
                confirmed: UInt64($0[0]) ?? 0, isInvalidated: $0[1] == "lost",
                isActive: $0[2] == "t", retainedBytes: Int($0[3]) ?? 0)
        }
    }

    /// Ends the session of an earlier reader of this source, whose host may have frozen or died.
    /// - Parameter session: its `application_name`.
    func releaseSlot(from session: String) throws {
        try connection.execute(
            """
            SELECT pg_terminate_backend(pid) FROM pg_replication_slots
            JOIN pg_stat_activity ON pid = active_pid WHERE slot_name = $1 AND application_name = $2
            """, [source.slot, session])
        for _ in 0..<100 {
            guard try slot()?.isActive == true else { return }
            try connection.checkCancellation()
            usleep(50_000)
        }
        throw ConnectorError(
            "another client uses the replication slot \(source.slot); stop it, or choose another "
                + "name with `slot:`")
    }
}
