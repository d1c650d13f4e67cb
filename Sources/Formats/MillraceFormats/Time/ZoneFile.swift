internal import Glibc
internal import MillraceBase

// Reads time zones from the system's TZif files (RFC 8536). This runs only while a job is built.
extension ZoneRules {
    private static let fileSizeLimit = 1 << 20

    /// `TZDIR`, or the standard location.
    package static var systemDirectory: String {
        let configured = getenv("TZDIR").map { String(cString: $0) } ?? ""
        return configured.isEmpty ? "/usr/share/zoneinfo" : configured
    }

    /// The host's database is first, because it receives updates. Millrace's packages have the
    /// names that it may lack, such as US/Eastern. A Swift job runs outside the package's prefix.
    package static var searchPath: [String] {
        let parts = SystemFiles.executableDirectory.split(separator: "/").dropLast()
        let prefixes = [parts.map { "/\($0)" }.joined(), "/usr"]
        return [systemDirectory] + prefixes.map { "\($0)/share/millrace/zoneinfo" }
    }

    /// The zone with an IANA name or a fixed offset.
    package static func named(_ name: String) throws(Invalid) -> ZoneRules {
        guard let offset = try fixedOffset(named: name) else { return try load(name) }
        return ZoneRules(name: name, initialOffset: offset, changes: [])
    }

    /// Loads the zone with an IANA name.
    package static func load(_ name: String) throws(Invalid) -> ZoneRules {
        let advice = "use an IANA name such as Europe/Berlin or an offset such as +05:30"
        let isName = name.split(separator: "/", omittingEmptySubsequences: false).allSatisfy {
            !$0.isEmpty
                && $0.allSatisfy {
                    $0.isASCII && ($0.isLetter || $0.isNumber || "_+-".contains($0))
                }
        }
        // The lanes of a job run on different hosts, so a host's own zone cannot be used.
        guard isName, name != "localtime" else {
            throw Invalid(description: "\"\(name)\" is not a valid time zone; \(advice)")
        }
        let paths = searchPath.map { "\($0)/\(name)" }
        let path = paths.first { access($0, F_OK) == 0 } ?? paths[0]
        var bytes: [UInt8] = []
        let code = read(path, into: &bytes)
        guard code == 0 else {
            let cause = "cannot read \(path): \(String(cString: strerror(code)))"
            throw Invalid(
                description: """
                    unknown time zone "\(name)" (\(cause)); \(advice), and install the tzdata \
                    package, with tzdata-legacy if it exists, on every host that runs the job
                    """)
        }
        guard let rules = ZoneRules(name: name, tzif: bytes) else {
            throw Invalid(
                description: """
                    time zone "\(name)" cannot be used: \(path) is not a valid TZif file or counts \
                    leap seconds; \(advice), or reinstall the tzdata package
                    """)
        }
        return rules
    }

    /// - Returns: zero or an `errno` value.
    private static func read(_ path: String, into bytes: inout [UInt8]) -> Int32 {
        guard let found = SystemFiles.read(path, limit: fileSizeLimit + 1, waits: false) else {
            return errno
        }
        bytes = found
        return found.count > fileSizeLimit ? EFBIG : 0
    }

    /// Parses a TZif file. Fails if it is malformed or has leap seconds, which Unix time omits.
    package convenience init?(name: String, tzif bytes: [UInt8]) {
        guard var block = ZoneBlock(bytes[...], timeSize: 4) else { return nil }
        var footer: ArraySlice<UInt8> = []
        if bytes[4] != 0 {
            // From version 2 on, the data is repeated with 64-bit times and followed by a rule.
            guard let wide = ZoneBlock(block.rest, timeSize: 8), wide.rest.count >= 2,
                wide.rest.first == 10, wide.rest.last == 10
            else { return nil }
            block = wide
            footer = wide.rest.dropFirst().dropLast()
        }
        var changes = block.changes
        if !footer.isEmpty {
            guard let rule = PosixZoneRule(footer) else { return nil }
            changes += rule.changes(after: changes.last?.start ?? -Timestamp.farthest)
        }
        self.init(name: name, initialOffset: block.initialOffset, changes: changes)
    }
}

/// One header and data block of a TZif file.
private struct ZoneBlock {
    let initialOffset: Int64
    var changes: [ZoneRules.Period] = []
    /// The bytes after the block.
    let rest: ArraySlice<UInt8>

    init?(_ bytes: ArraySlice<UInt8>, timeSize: Int) {
        func integer(at offset: Int, size: Int) -> Int64 {
            let field = bytes.dropFirst(offset).prefix(size)
            let unused = 64 - 8 * size
            return (field.reduce(Int64(0)) { $0 << 8 | Int64($1) } << unused) >> unused
        }
        guard bytes.count >= 44, bytes.starts(with: "TZif".utf8) else { return nil }
        let counts = (0..<6).map { Int(integer(at: 20 + 4 * $0, size: 4)) }
        let leapCount = counts[2]
        let timeCount = counts[3]
        let typeCount = counts[4]
        guard counts.allSatisfy({ $0 >= 0 }), leapCount == 0, typeCount > 0 else { return nil }
        let indexes = 44 + timeCount * timeSize
        let types = indexes + timeCount
        let end = types + typeCount * 6 + counts[5] + counts[1] + counts[0]
        guard end <= bytes.count else { return nil }
        let offsets = (0..<typeCount).map { integer(at: types + 6 * $0, size: 4) * 1000 }
        guard offsets.allSatisfy({ abs($0) < ZoneRules.offsetLimit }) else { return nil }
        initialOffset = offsets[0]
        rest = bytes.dropFirst(end)
        let limit = Timestamp.farthest / 500
        for number in 0..<timeCount {
            let seconds = integer(at: 44 + number * timeSize, size: timeSize)
            let start = min(max(seconds, -limit), limit) * 1000
            let type = Int(bytes[bytes.startIndex + indexes + number])
            guard type < typeCount, start >= changes.last?.start ?? .min else { return nil }
            changes.append(ZoneRules.Period(start: start, offset: offsets[type]))
        }
    }
}
