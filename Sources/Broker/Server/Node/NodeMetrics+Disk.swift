internal import Broker
internal import MillraceBase
internal import Storage

extension NodeMetrics {
    /// Registers the gauges of the data directory and its file system.
    func observe(_ directory: LogDirectory) {
        registry.gauge(
            "millrace_storage_disk_free_bytes",
            help: "Space available to the node on the data directory's file system."
        ) { (try? directory.fileSystem.space(directory.path)).map { Double($0.usable) } }
        registry.gauge(
            "millrace_storage_disk_size_bytes", help: "Size of the data directory's file system."
        ) { (try? directory.fileSystem.space(directory.path)).map { Double($0.total) } }
        registry.gauge(
            "millrace_storage_disk_min_free_bytes",
            help: "Free space below which the node takes no new replicas."
        ) { Double(directory.reserve.minFreeBytes) }
        registry.gauge(
            "millrace_storage_disk_full",
            help: "1 while the node rejects Produce requests for lack of disk space, otherwise 0."
        ) { directory.reserve.isFull ? 1 : 0 }
        registry.gauge(
            "millrace_storage_offline", help: "1 if the data directory is offline, otherwise 0."
        ) { directory.offlineCause == nil ? 0 : 1 }
    }
}
