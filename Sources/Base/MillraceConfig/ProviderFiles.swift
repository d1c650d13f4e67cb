internal import Glibc
internal import MillraceBase

/// Reads the files of the file and directory providers. Each file is read once.
struct ProviderFiles: Sendable {
    typealias Failure = ConfigProviders.Failure

    private static let bytesMax = 1 << 20

    private var texts: [String: String] = [:]
    private var properties: [String: [String: String]] = [:]

    /// Whether a file is one of `allowed` or below one, after resolving `..` and symbolic links.
    static func isPath(_ path: String, within allowed: [String]) throws(Failure) -> Bool {
        guard let real = components(of: path) else { throw failure(reading: path) }
        return allowed.compactMap(components).contains { real.starts(with: $0) }
    }

    private static func components(of path: String) -> [[UInt8]]? {
        guard let real = realpath(path, nil) else { return nil }
        defer { free(real) }
        let bytes = UnsafeRawBufferPointer(start: real, count: strlen(real))
        return bytes.split(separator: UInt8(ascii: "/")).map { Array($0) }
    }

    private static func failure(reading path: String) -> Failure {
        Failure("cannot read \(path): \(errorText(errno))")
    }

    /// The value of a key in a properties file.
    mutating func property(_ key: String, in path: String) throws(Failure) -> String {
        if properties[path] == nil {
            let text = try text(of: path)
            do throws(PropertiesParser.InvalidEscape) {
                let pairs = try PropertiesParser.entries(in: text).map { ($0.key, $0.value) }
                properties[path] = Dictionary(pairs, uniquingKeysWith: { $1 })
            } catch {
                throw Failure(
                    "\(path):\(error.line): invalid \\u escape: write a literal backslash as \\\\")
            }
        }
        guard let value = properties[path]?[key] else { throw Failure("the file has no such key") }
        return value
    }

    /// A file's text without byte order mark and final line endings.
    mutating func contents(of path: String) throws(Failure) -> String {
        var scalars = try text(of: path).unicodeScalars[...]
        if scalars.first == "\u{FEFF}" { scalars.removeFirst() }
        while scalars.last == "\n" || scalars.last == "\r" { scalars.removeLast() }
        return String(scalars)
    }

    private mutating func text(of path: String) throws(Failure) -> String {
        if let text = texts[path] { return text }
        guard let bytes = SystemFiles.read(path, limit: Self.bytesMax + 1) else {
            throw Self.failure(reading: path)
        }
        guard bytes.count <= Self.bytesMax else { throw Failure("\(path) is larger than 1 MiB") }
        let text: String
        do { text = try String(textFile: bytes) } catch {
            throw Failure("\(path) \(error)")
        }
        texts[path] = text
        return text
    }
}
