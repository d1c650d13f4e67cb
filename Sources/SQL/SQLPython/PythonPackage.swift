internal import CMillrace
@preconcurrency internal import Glibc
internal import MillraceBase

/// The files of the Python package in `Sources/Python/_millrace`.
///
/// A process reads them from an inherited file in memory, so they have no size limit, need no
/// directory, and cannot be changed by another user. This archive holds the package's root, and
/// then each file's relative path and text. A zero byte separates the parts.
struct PythonPackage {
    private static let name = "_millrace"
    /// Names the directory `Sources/Python`, whose files then replace the embedded ones.
    private static let variable = "MILLRACE_PYTHON_ASSETS"

    /// The directory that tracebacks show. For embedded files, it is below the executable's path.
    private let root: String
    private var files: [(path: String, text: [UInt8])] = []

    init() throws(PythonLauncher.Failure) {
        guard let assets = environmentVariable(Self.variable) else {
            root = "\(SystemFiles.resolved("/proc/self/exe") ?? "/proc/self/exe")/\(Self.name)"
            files = embeddedAssets.map { asset in
                let text = asset.text.withUTF8Buffer { Array($0) }
                return (String(asset.path.dropFirst(Self.name.count + 1)), text)
            }
            return
        }
        root = SystemFiles.resolved("\(assets)/\(Self.name)") ?? "\(assets)/\(Self.name)"
        try addFiles(below: "")
        if boot.isEmpty { throw Self.unreadable("\(root)/boot.py", error: ENOENT) }
    }

    /// The program for `python -c`. Its first argument is the archive's descriptor.
    var boot: String {
        String(decoding: files.first { $0.path == "boot.py" }?.text ?? [], as: UTF8.self)
    }

    /// - Returns: a descriptor of at least `minimum`, which is closed on exec.
    func openArchive(minimum: Int32) throws(PythonLauncher.Failure) -> Int32 {
        var bytes = Array(root.utf8)
        for file in files { bytes += [0] + Array(file.path.utf8) + [0] + file.text }
        let file = millrace_memory_file("millrace-python")
        guard file >= 0 else { throw Self.unwritable() }
        defer { close(file) }
        var done = 0
        while done < bytes.count {
            let count = bytes[done...].withUnsafeBytes {
                pwrite(file, $0.baseAddress, $0.count, off_t(done))
            }
            guard count > 0 else { throw Self.unwritable() }
            done += count
        }
        let copy = fcntl(file, F_DUPFD_CLOEXEC, minimum)
        guard copy >= 0 else { throw Self.unwritable() }
        return copy
    }

    /// Selects the same files as `AssetPlugin`.
    private mutating func addFiles(below prefix: String) throws(PythonLauncher.Failure) {
        guard let names = SystemFiles.names(in: "\(root)/\(prefix)") else {
            throw Self.unreadable("\(root)/\(prefix)", error: errno)
        }
        for name in names {
            if name.hasPrefix(".") || name == "__pycache__" { continue }
            var status = stat()
            let path = "\(root)/\(prefix)\(name)"
            guard stat(path, &status) == 0 else { throw Self.unreadable(path, error: errno) }
            if status.st_mode & S_IFMT == S_IFDIR {
                try addFiles(below: "\(prefix)\(name)/")
                continue
            }
            guard let text = SystemFiles.read(path) else {
                throw Self.unreadable(path, error: errno)
            }
            guard !text.contains(0) else {
                throw .setup("\(path) is not a text file; remove it from the Python package")
            }
            files.append((prefix + name, text))
        }
    }

    private static func unreadable(_ path: String, error: Int32) -> PythonLauncher.Failure {
        .setup(
            "cannot read \(path): \(errorText(error)); set \(variable) to the "
                + "absolute path of Sources/Python, or unset it")
    }

    private static func unwritable() -> PythonLauncher.Failure {
        .setup("cannot pass Millrace's modules to Python: \(errorText(errno))")
    }
}
