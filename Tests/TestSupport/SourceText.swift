import Foundation

/// The Swift sources of some modules without their comments, for tests that check what code reads.
package struct SourceText {
    private let files: [String]

    /// - Parameters:
    ///   - modules: directories below `Sources`, such as `Broker/Storage`.
    ///   - excluded: the name of a file to leave out.
    package init(modules: [String], excluding excluded: String? = nil) throws {
        var files: [String] = []
        for module in modules {
            let folder = Program.root.appending(path: "Sources/\(module)").path
            for path in try FileManager.default.subpathsOfDirectory(atPath: folder)
            where path.hasSuffix(".swift") && path != excluded {
                let text = try String(contentsOfFile: "\(folder)/\(path)", encoding: .utf8)
                let lines = Array(text.utf8).split(separator: 10).map { $0.drop { $0 == 32 } }
                let code = lines.filter { !$0.starts(with: "//".utf8) }.joined(separator: [32])
                files.append(String(decoding: Array(code), as: UTF8.self))
            }
        }
        self.files = files
    }

    /// Whether `text` occurs without a letter or digit directly after it.
    package func contains(_ text: String) -> Bool {
        files.contains { file in
            file.withCString { start in
                var rest = start
                while let found = strstr(rest, text) {
                    rest = UnsafePointer(found + text.utf8.count)
                    if isalnum(Int32(UInt8(bitPattern: rest.pointee))) == 0 { return true }
                }
                return false
            }
        }
    }
}
