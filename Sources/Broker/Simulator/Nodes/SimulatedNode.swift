internal import Broker
internal import MillraceBase
internal import MillraceRecords
internal import Raft
internal import Replication
internal import Settings
internal import Storage

/// A host with its disk, and the node's process while it runs.
final class SimulatedNode {
    unowned let world: World
    /// Its number among the hosts, from 0.
    let host: Int
    let id: NodeID
    private(set) var directoryID: Uuid
    let settings: NodeSettings
    private(set) var files = MemoryFileSystem()
    private(set) var process: SimulatedProcess?
    private(set) var startedAt: Int64 = 0
    /// Since the last boot.
    private(set) var clock: HostClock
    private var bootCount = 1
    private var isOff = false
    /// Whether its logs may be shorter than the controller believes until it has opened them.
    var wasDetached = false
    /// Whether it is to run: a process that ends late is started again.
    private var isWanted = false
    /// What is wrong with the disk, until it is mended.
    private(set) var spoiledBy: Fault?
    private var hasHadDiskFault = false
    /// The metadata log is damaged: it may have lost its end at the next start, and with it votes.
    private var isSealed = false
    /// Until then records of a disk that was damaged may be on their way to somebody.
    private var damagedUntil: Int64 = 0

    static let clientPort: UInt16 = 9092
    static let controllerPort: UInt16 = 9093
    static let clusterID = "simulated"
    static let data = "/data"

    init(_ world: World, host: Int) throws {
        (self.world, self.host) = (world, host)
        id = NodeID(Int32(host + 1))
        directoryID = Uuid.random(using: &world.random)
        clock = world.plan.clock(bootedAt: 0, using: &world.random)
        var settings = try NodeSettings(ServerConfig(overrides: world.plan.settings(of: host)))
        // Short enough that some completions are stored alone.
        settings.transactions.completionDelay = .milliseconds(100)
        self.settings = settings
    }

    static func name(_ host: Int) -> String { "node-\(host + 1)" }

    /// - Parameter voters: who votes from the beginning; empty on a sole node.
    func format(voters: [Voter]) throws {
        let now = clock.moment(at: 0).timestamp
        let quorum = InitialFiles.quorum(voters: VoterSet(voters), fixed: [], at: now)
        let isVoter = voters.contains { $0.key.id == id }
        try LogDirectory.format(
            Self.data, fileSystem: files,
            identity: DirectoryIdentity(
                clusterID: Self.clusterID, nodeID: id, directoryID: directoryID),
            files: (isVoter ? quorum : []) + [InitialFiles.bootstrap(at: now)])
    }

    // MARK: Life and death

    private func start() {
        guard process == nil, spoiledBy == nil || spoiledBy == .flipBits && !isSealed else {
            return
        }
        world.record.note("start \(id.rawValue)")
        startedAt = world.timeline.now
        setFileTime()
        do {
            world.logs.forget(id)
            world.proofs.forget(id)
            let directory = try LogDirectory.open(
                Self.data, fileSystem: files, nodeID: id, begins: false)
            try directory.start(
                with: Journal.Options(
                    fileBytes: settings.journalFileBytes,
                    random: SeededGenerator(seed: world.random.next()),
                    mutation: world.brokenRules.journal))
            let process = SimulatedProcess(self, directory)
            self.process = process
            try process.start(bootID: "boot-\(id.rawValue)-\(bootCount)")
        } catch {
            world.violated("a node starts from its existing files", "\(id): \(error)")
        }
    }

    /// The process is there again, and the host, if it was off.
    func boot() {
        isWanted = true
        if isOff {
            isOff = false
            world.network.turn(host, on: true)
            bootCount += 1
            clock = world.plan.clock(bootedAt: world.timeline.now, using: &world.random)
        }
        start()
    }

    /// The process ends; the kernel keeps what it wrote, and closes its connections.
    func kill() {
        guard let process = process.take() else { return }
        world.record.note("kill \(id.rawValue)")
        process.end { world.network.close($0) }
        world.network.stopListening(host)
        files.killProcess()
    }

    /// The host loses its power, and with it what was not synced.
    func crash() {
        world.record.note("crash \(id.rawValue)")
        process.take()?.end { world.network.forget($0) }
        world.network.stopListening(host)
        world.network.turn(host, on: false)
        isOff = true
        files.crash(using: &world.random)
    }

    /// A power cut, which can fall between the write of a journal frame and its sync. A flipped bit
    /// in a log's last records would look like a torn write, so such a disk keeps its power.
    func losePower() {
        guard spoiledBy != .flipBits else { return kill() }
        if let process, spoiledBy == nil, Bool.random(using: &world.random) {
            files.fail(.sync, code: Self.ioError)
            try? process.directory.commitJournal()
            files.heal()
        }
        crash()
    }

    /// The kernel writes its whole page cache to the disk.
    func writeBack() {
        // If an injected fault fails this sync, a crash only loses more.
        try? files.lock(Self.data + "/.sync")?.syncFileSystem()
    }

    /// A node that syncs its records stays eligible to lead, unless its disk has failed.
    func checkEligibility() {
        guard process?.directory.hasLostRecords == true, world.plan.syncsRecords, !hasHadDiskFault
        else { return }
        world.violated("a power cut loses no synced record", "\(id) reports a loss")
    }

    /// The host loses power. The log's segments before `base` lose their unsynced writes, while
    /// everything else reaches the disk.
    func crash(leavingHoleIn name: String, before base: Offset) {
        world.record.note("hole in \(name) of \(id.rawValue) before \(base)")
        let folder = "\(Self.data)/\(name)/"
        files.loseUnsyncedWrites { path in
            path.hasPrefix(folder) && path.hasSuffix(".log")
                && Int64(path.dropFirst(folder.count).dropLast(4)) ?? .max < base.rawValue
        }
        writeBack()
        crash()
    }

    /// The process dies and its logs lose their unsynced writes, but the boot id stays the same.
    func detachVolume() {
        kill()
        world.record.note("detach \(id.rawValue)")
        files.loseUnsyncedWrites { $0.hasSuffix(".log") }
        wasDetached = true
    }

    /// The host gets an empty disk instead of its own: the next start finds what a format leaves on
    /// a node that does not vote from the beginning.
    func loseDisk() {
        crash()
        world.record.note("new disk \(id.rawValue)")
        files = MemoryFileSystem()
        directoryID = Uuid.random(using: &world.random)
        do { try format(voters: []) } catch {
            world.violated("an empty disk can be formatted", "\(id): \(error)")
        }
    }

    /// Makes writes record the host's time, from which retention counts.
    func setFileTime() { files.setClock(clock.moment(at: world.timeline.now).timestamp.rawValue) }

    /// Somebody sets the wall clock; the monotonic one goes on.
    func setClock(offsetMs: Int64) {
        world.record.note("clock \(id.rawValue)")
        clock.offsetMs = offsetMs
        process?.clock.offsetMs = offsetMs
    }

    // MARK: The disk

    /// Whether what it has may be less than what it had.
    var isDoubtful: Bool { spoiledBy != nil && spoiledBy != .fillDisk }
    /// Whether its stored records may be damaged.
    var isDamaged: Bool { spoiledBy == .flipBits || world.timeline.now < damagedUntil }

    func spoilDisk(by fault: Fault) {
        world.record.note("\(fault) \(id.rawValue)")
        spoiledBy = fault
        hasHadDiskFault = hasHadDiskFault || fault != .fillDisk
        switch fault {
        case .breakDisk:
            let path = world.random.pick(["", "", ".log", "quorum-state"])
            let isLasting = Bool.random(using: &world.random)
            for operation in world.random.pick(Self.failing) {
                files.fail(
                    operation, path: path, code: Self.ioError,
                    after: Int.random(in: 0...20, using: &world.random), lasting: isLasting)
            }
        case .fillDisk:
            guard let space = try? files.space(Self.data) else { return }
            let most: Int64 = 20_000 >> Int64.random(in: 0..<8, using: &world.random)
            files.capacity =
                space.total - space.usable + Int64.random(in: 0...most, using: &world.random)
        default: for _ in 0..<world.random.pick([1, 1, 10]) { flipBit() }
        }
    }

    private static let ioError: Int32 = 5
    private static let failing: [[MemoryFileSystem.Operation]] = [
        [.write], [.sync], [.write, .sync],
    ]

    /// One of a batch of records, where the batch's sum tells it.
    private func flipBit() {
        let folders = (try? files.list(Self.data))?.filter { PartitionName($0.name) != nil } ?? []
        guard let folder = folders.randomElement(using: &world.random) else { return }
        if folder.name == MetadataLogStore.folderName { isSealed = true }
        let path = "\(Self.data)/\(folder.name)"
        let logs = (try? files.list(path))?.filter { $0.name.hasSuffix(".log") } ?? []
        guard let log = logs.randomElement(using: &world.random),
            let bytes = try? files.contents("\(path)/\(log.name)", max: .max)
        else { return }
        // The newest batches are served from memory, where a disk cannot damage them.
        let replicas = (process?.shards ?? []).flatMap(\.shard.replicas.all)
        let replica = replicas.first { $0.log.name == folder.name }
        var batches: [Range<Int>] = []
        bytes.withUnsafeBytes { bytes in
            var iterator = BatchIterator(bytes)
            while let (header, _) = try? iterator.next(),
                replica?.isRecent(header.lastOffset) != true
            {
                batches.append(iterator.position - header.byteCount..<iterator.position)
            }
        }
        // The last ones are read soonest.
        if Bool.random(using: &world.random) { batches = batches.suffix(3) }
        guard let batch = batches.randomElement(using: &world.random) else { return }
        let place = Int.random(in: batch.dropFirst(Self.unsummed), using: &world.random)
        files.flip(bit: 8 * place + Int(world.random.next() % 8), of: "\(path)/\(log.name)")
        world.flippedPartitions.append(folder.name)
        world.record.note("flip a bit of \(folder.name) on \(id.rawValue) at \(place)")
    }

    /// Bytes of a batch before its sum: offset, length, epoch and magic are not covered by it.
    private static let unsummed = 17

    /// There is room again, the host was started anew, or there is another disk.
    func mendDisk() {
        guard let fault = spoiledBy else { return }
        switch fault {
        case .fillDisk:
            kill()
            files.capacity = .max
        case .breakDisk:
            files.heal()
            crash()
        default:
            loseDisk()
            damagedUntil = world.timeline.now + 10_000 * Plan.ms
        }
        (spoiledBy, isSealed) = (nil, false)
    }

    /// SIGTERM.
    func stop() {
        isWanted = false
        process?.stop()
    }

    func pause(until: Int64) {
        world.record.note("pause \(id.rawValue)")
        process?.pause(until: until)
    }

    /// The process ended by itself, and cleanly.
    func exited() {
        world.record.note("stopped \(id.rawValue)")
        guard let process = process.take() else { return }
        process.end { world.network.close($0) }
        world.network.stopListening(host)
        files.killProcess()
        if isWanted { world.timeline.after(Plan.ms) { [unowned self] in start() } }
    }
}
