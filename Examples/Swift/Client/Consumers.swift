import MillraceClient

/// Reads one partition to its end, without a group.
func readPartition(_ client: ClientSettings, _ reading: ConsumerSettings) async throws {
    let parcels = try await Consumer.open(client, reading)
    try await parcels.assign([NamedPartition("parcels", 0): .earliest])
    while !parcels.isAtEnd {
        for parcel in try await parcels.poll() {
            print("parcel: \(String(decoding: parcel.value ?? [], as: UTF8.self))")
        }
    }
    await parcels.close()
}

/// Reads a topic as a queue. A record without a decision is delivered again.
func readQueue(_ client: ClientSettings) async throws {
    let worker = try await ShareConsumer.open(client, group: "couriers", topics: ["parcels"])
    for task in try await worker.poll(max: 10) {
        await worker.acknowledge(task, task.record.value == nil ? .reject : .accept)
    }
    try await worker.commit()
    await worker.close()
}
