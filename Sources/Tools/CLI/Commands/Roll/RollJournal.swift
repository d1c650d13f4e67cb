internal import CommandIO
internal import Glibc
internal import MillraceBase
internal import Server

/// The nodes that an unfinished `cluster roll` has restarted, one ID per line of a local file.
struct RollJournal {
    /// An older file belongs to an abandoned roll.
    private static let ageMaxSeconds = 24 * 3600

    private let path: String
    private(set) var finished: [Int32] = []

    /// The file's name has only a hash of the command, which may contain a secret.
    init(clusterID: String, command: String, resumes: Bool) {
        let environment = SettingsLoader.environment()
        let base = environment["XDG_STATE_HOME"] ?? "\(environment["HOME"] ?? "")/.local/state"
        let hash = "\(clusterID)\n\(command)".utf8.reduce(0xCBF2_9CE4_8422_2325 as UInt64) {
            ($0 ^ UInt64($1)) &* 0x100_0000_01B3  // FNV-1a
        }
        path = "\(base)/millrace/roll-\(String(hash, radix: 16))"
        var status = stat()
        guard resumes, stat(path, &status) == 0,
            time(nil) - status.st_mtim.tv_sec < Self.ageMaxSeconds,
            let text = try? SettingsLoader.file(at: path).text
        else { return }
        finished = text.split(whereSeparator: \.isNewline).compactMap { Int32($0) }
    }

    /// Records a restart. A failure to save it is only a warning: restarting again is safe.
    mutating func add(_ node: Int32) {
        finished.append(node)
        SystemFiles.createDirectories(String(path[..<(path.lastIndex(of: "/") ?? path.startIndex)]))
        let text = finished.map { "\($0)\n" }.joined()
        if SystemFiles.create(path, with: text.utf8, replaces: true) { return }
        Terminal.warning(
            "cannot write \(path): \(errorText(errno)); an interrupted roll will start "
                + "over unless XDG_STATE_HOME names a writable directory")
    }

    func remove() { unlink(path) }
}
