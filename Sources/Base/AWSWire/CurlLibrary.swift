internal import CMillraceCurl
internal import Glibc

/// Loads libcurl on first use, so that a broker without a bucket does not map it.
enum CurlLibrary {
    // The table is immutable and contains only function pointers.
    nonisolated(unsafe) private static let loaded: millrace_curl? = {
        var curl = millrace_curl()
        // A nil path finds the library that the executable is linked with.
        for path in [nil, bundledPath, "libcurl.so.4"] where millrace_curl_load(&curl, path) != 0 {
            return curl
        }
        return nil
    }()

    static func functions() throws(AWSError) -> millrace_curl {
        guard let loaded else {
            throw AWSError(
                "cannot load libcurl.so.4; install libcurl4 and restart", needsAction: true)
        }
        return loaded
    }

    /// The copy in the Python wheel, whose name contains a hash.
    private static var bundledPath: String? {
        guard let executable = realpath("/proc/self/exe", nil) else { return nil }
        defer { free(executable) }
        let prefix = String(cString: executable).split(separator: "/").dropLast(2).joined(
            separator: "/")
        var found = glob_t()
        defer { globfree(&found) }
        guard glob("/\(prefix)/libexec/millrace/libcurl-*", 0, nil, &found) == 0 else { return nil }
        return found.gl_pathv[0].map { String(cString: $0) }
    }
}
