internal import BrokerProtocol
internal import MillraceBase
internal import MillraceProtocol

/// The records of `__transaction_state`, in Kafka's versions.
enum TransactionRecords {
    private static let keyVersion: Int16 = 0
    /// Since transaction.version 1; the one before lacks ids that take turns.
    private static let valueVersion: Int16 = 1

    /// - Parameter transaction: nil is a tombstone.
    static func record(_ id: String, _ transaction: Transaction?) -> CoordinatorRecord {
        var key = TransactionLogKey()
        key.transactionalId = id
        return CoordinatorRecord(
            key: CoordinatorRecord.bytes(key, keyVersion),
            value: transaction.map { CoordinatorRecord.bytes($0.value, valueVersion) })
    }

    /// Reads a record; nil if it is malformed, or of a kind that this version does not know.
    static func read(_ record: CoordinatorRecord) -> (id: String, Transaction?)? {
        record.key.withUnsafeBytes { bytes in
            var reader = ByteReader(bytes)
            do throws(CodecError) {
                guard try CoordinatorFraming.readVersion(from: &reader) == keyVersion else {
                    return nil
                }
                let key = try TransactionLogKey(from: &reader, version: keyVersion)
                let value: TransactionLogValue? = try record.readValue()
                return (key.transactionalId, value.flatMap(Transaction.init))
            } catch {
                return nil
            }
        }
    }
}
